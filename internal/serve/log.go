package serve

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	logDelay  = 10 * time.Millisecond
	logBuffer = 64 << 10
)

// batchedLog lets the lines of a busy node share writes. Only the lines of requests and of jobs' steps wait, for logDelay at most, and
// only if a write was made that recently. Every other line is written before its caller goes on, behind those that waited.
type batchedLog struct {
	slog.Handler // writes to lines
	lines        *lineBuffer
}

func (h batchedLog) Handle(ctx context.Context, r slog.Record) error {
	if err := h.Handler.Handle(ctx, r); err != nil {
		return err
	}
	return h.lines.flush(r.Level <= slog.LevelInfo && (r.Message == "request" || r.Message == "job"))
}

func (h batchedLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return batchedLog{h.Handler.WithAttrs(attrs), h.lines}
}

func (h batchedLog) WithGroup(name string) slog.Handler {
	return batchedLog{h.Handler.WithGroup(name), h.lines}
}

// lineBuffer holds whole lines until they are flushed.
type lineBuffer struct {
	out io.Writer

	mu      sync.Mutex
	lines   []byte
	written time.Time
	timer   *time.Timer // flushes lines; nil if none wait
}

func (b *lineBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line...)
	return len(line), nil
}

func (b *lineBuffer) flush(mayWait bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.lines) == 0 {
		return nil
	}
	if mayWait && b.timer == nil && time.Since(b.written) < logDelay {
		b.timer = time.AfterFunc(logDelay, func() { _ = b.flush(false) }) // a log that fails has nobody to tell
	}
	if b.timer != nil {
		if mayWait && len(b.lines) < logBuffer {
			return nil
		}
		b.timer.Stop()
	}
	_, err := b.out.Write(b.lines)
	b.lines, b.written, b.timer = b.lines[:0], time.Now(), nil
	return err
}
