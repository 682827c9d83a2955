package node

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// ErrNoStream is returned by [Node.Stream] if it cannot get a connection: the member runs an older
// version, is unreachable, or already has maxStreams connections from this node. Use [Node.Call].
var ErrNoStream = errors.New("node: no stream to the member is available")

const (
	// maxStreams bounds the connections to one member. A slow client occupies one for its whole upload.
	maxStreams = 128
	// streamChunk is how much of a body goes into one write to the socket.
	streamChunk = 256 << 10
	// streamBatch holds the TLS records of one chunk.
	streamBatch = streamChunk + 8<<10
)

var (
	streamChunks  = sync.Pool{New: func() any { return new([streamChunk]byte) }}
	streamBatches = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, streamBatch) }}
)

// Stream is [Node.Call] for a request or response with a large body. The request has a connection to
// itself and uses HTTP/1.1, which costs much less CPU per byte than HTTP/2. The connection has no
// pings. Both ends close it when the status probes between them stop.
func (n *Node) Stream(ctx context.Context, member string, req *http.Request) (*http.Response, error) {
	return call(ctx, n.port.streamsTo(member).client, member, req)
}

// streamPool holds the stream connections to and from one member.
type streamPool struct {
	port   *port
	member string
	client *http.Client

	mu       sync.Mutex
	conns    map[*streamConn]struct{} // dialed by this node
	accepted map[*streamConn]struct{} // dialed by the member
	open     int                      // conns, and those being dialed
	redialAt time.Time                // no dial starts before then, because the last one failed
}

func (p *port) streamsTo(member string) *streamPool {
	p.mu.Lock()
	defer p.mu.Unlock()
	pool := p.streams[member]
	if pool == nil {
		pool = &streamPool{port: p, member: member, conns: map[*streamConn]struct{}{}, accepted: map[*streamConn]struct{}{}}
		pool.client = &http.Client{Transport: &http.Transport{
			DialTLSContext:      pool.dial,
			DisableCompression:  true,
			MaxIdleConnsPerHost: maxStreams,
			IdleConnTimeout:     time.Minute,
		}}
		p.streams[member] = pool
	}
	return pool
}

func (s *streamPool) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if !s.reserve() {
		return nil, ErrNoStream
	}
	conn, err := s.port.dial(ctx, s.member, protoStream)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.open--
		s.redialAt = time.Now().Add(linkRedial)
		return nil, fmt.Errorf("%w: %w", ErrNoStream, err)
	}
	stream := newStreamConn(conn, s.release)
	s.conns[stream] = struct{}{}
	return stream, nil
}

// accept registers a connection that the member has dialed.
func (s *streamPool) accept(conn *tls.Conn) *streamConn {
	stream := newStreamConn(conn, s.release)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted[stream] = struct{}{}
	return stream
}

// closeDeadStreams runs after a failed probe. It closes the connections that may be dead, because
// each would cost a request its timeout. Those in use are closed only once the member is down.
func (n *Node) closeDeadStreams(member string) {
	pool := n.port.streamsTo(member)
	pool.client.CloseIdleConnections()
	if !n.MemberDown(member) {
		return
	}
	pool.closeEach(pool.conns)
	// A handler would wait for a frozen member indefinitely. But a member that this node cannot dial
	// may still reach this node, and then its streams work.
	if !n.reach.calledWithin(member, n.peers.fresh) {
		pool.closeEach(pool.accepted)
	}
}

// closeAll closes the connections of a removed member, which is no longer probed.
func (s *streamPool) closeAll() {
	s.closeEach(s.conns)
	s.closeEach(s.accepted)
}

// closeEach closes the connections in s.conns or s.accepted.
func (s *streamPool) closeEach(set map[*streamConn]struct{}) {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(set))
	s.mu.Unlock()
	for _, conn := range conns {
		conn.Close()
	}
}

// reserve reports whether another connection may be dialed, and counts it.
func (s *streamPool) reserve() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open >= maxStreams || time.Now().Before(s.redialAt) {
		return false
	}
	s.open++
	return true
}

func (s *streamPool) release(conn *streamConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.accepted, conn)
	if _, ok := s.conns[conn]; ok {
		delete(s.conns, conn)
		s.open--
	}
}

// streamConn is a TLS connection that sends all records of one Write in one system call. crypto/tls
// alone makes a call for each 16 KiB, and each call may wake the receiver.
type streamConn struct {
	*tls.Conn
	socket *tracked
	closed func(*streamConn)
}

func newStreamConn(conn *tls.Conn, closed func(*streamConn)) *streamConn {
	return &streamConn{Conn: conn, socket: conn.NetConn().(*tracked), closed: closed}
}

func (c *streamConn) Write(p []byte) (int, error) {
	c.socket.startBatch()
	n, err := c.Conn.Write(p)
	if flushErr := c.socket.flushBatch(); flushErr != nil {
		return 0, flushErr
	}
	return n, err
}

// ReadFrom sends a body in chunks of streamChunk. Without it, net/http would use 32 KiB.
func (c *streamConn) ReadFrom(body io.Reader) (int64, error) {
	chunk := streamChunks.Get().(*[streamChunk]byte)
	defer streamChunks.Put(chunk)
	return io.CopyBuffer(struct{ io.Writer }{c}, body, chunk[:])
}

// Close skips the closing alert of TLS, which would wait for a member that does not read. Every
// body has a length, so the receiver detects a truncation without it.
func (c *streamConn) Close() error {
	c.closed(c)
	return c.socket.Close()
}

// startBatch makes Write collect its bytes until flushBatch.
func (c *tracked) startBatch() {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.batch = streamBatches.Get().(*bufio.Writer)
	c.batch.Reset(c.Conn)
}

func (c *tracked) flushBatch() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	err := c.batch.Flush()
	c.batch.Reset(nil)
	streamBatches.Put(c.batch)
	c.batch = nil
	return err
}

func (c *tracked) Write(p []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.batch != nil {
		return c.batch.Write(p)
	}
	return c.Conn.Write(p)
}
