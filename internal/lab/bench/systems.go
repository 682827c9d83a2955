package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/internal/lab/drive"
	"github.com/akfldk1028/stoker/internal/lab/rig"
	"github.com/akfldk1028/stoker/internal/local"
)

// system is one of those that are measured.
type system interface {
	name() string
	// drive has so many clients do it, for so long.
	drive(ctx context.Context, clients int, s *Speed) (SpeedRun, error)
	stop() // does nothing for the cluster, which goes on
}

// ours is the cluster in a scenario.
type ours struct {
	rig  *rig.Rig
	what scenario
}

func (o *ours) name() string { return "stoker" }

func (o *ours) stop() {}

func (o *ours) drive(ctx context.Context, clients int, s *Speed) (SpeedRun, error) {
	do, times, err := o.what.prepare(ctx, o.rig, clients)
	if err != nil {
		return SpeedRun{}, fmt.Errorf("preparing: %w", err)
	}
	if err := o.rig.AwaitCopies(ctx); err != nil {
		return SpeedRun{}, err
	}
	synced, err := o.rig.Syncs(ctx)
	if err != nil {
		return SpeedRun{}, err
	}
	run, err := watch(o.rig.Processes(), func() (drive.Row, error) { return s.loop(ctx, clients, times, do) })
	if err != nil {
		return run, err
	}
	now, err := o.rig.Syncs(ctx)
	run.Syncs = (now - synced) / float64(run.All)
	return run, errors.Join(err, o.rig.AwaitCopies(ctx)) // nor shall the next system pay for them
}

// loop drives in the way that the flags say.
func (s *Speed) loop(ctx context.Context, clients, times int, do drive.Do) (drive.Row, error) {
	return drive.Loop(ctx, clients, s.Rate, drive.Span{Warm: s.Warm, For: s.For, Ops: times}, do)
}

// watch drives, and divides what the processes used meanwhile by what was done. The warm-up is in both.
func watch(pids []int, do func() (drive.Row, error)) (SpeedRun, error) {
	self := []int{os.Getpid()}
	before, client := rig.Used(pids), rig.Used(self)
	measured, err := do()
	if err != nil {
		return SpeedRun{}, err
	}
	if measured.Ops == 0 {
		return SpeedRun{}, errors.New("nothing was done in the measured time: give it longer with --for, or more to do with --items")
	}
	spent, ops := rig.Used(pids).Minus(before), float64(measured.All)
	return SpeedRun{
		Row: measured, Bytes: float64(spent.Written) / ops, CPU: float64(spent.CPU.Microseconds()) / ops,
		ClientCPU: float64(rig.Used(self).Minus(client).CPU.Microseconds()) / ops, PeakMB: rig.Memory(rig.Peak, pids...),
	}, nil
}

// bareCall is a call to the server that does nothing.
type bareCall struct {
	method string
	body   []byte
	answer int // bytes
}

// Bare is `stoker bench bare-server`: what any handler costs on this machine.
type Bare struct {
	HTTP   string `name:"http" required:"" help:"Address to listen at."`
	Answer int    `required:"" help:"Bytes of each answer."`
}

// Run serves until it is told to end.
func (b *Bare) Run(ctx context.Context, _ io.Writer) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	answer := make([]byte, b.Answer)
	for i := range answer {
		answer[i] = 'x'
	}
	server := &fasthttp.Server{Handler: func(c *fasthttp.RequestCtx) {
		c.SetContentType("application/json")
		c.SetBody(answer)
	}, NoDefaultServerHeader: true}
	ln, err := net.Listen("tcp", b.HTTP)
	if err != nil {
		return err
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(ln) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown()
	}
}

// bareName is what it is called.
const bareName = "bare"

// bareServer is one, with a client.
type bareServer struct {
	call    bareCall
	wire    *rig.Wire
	process *local.Process
}

func (s *Speed) startBare(ctx context.Context, r *rig.Rig, call bareCall) (system, error) {
	free, err := local.Anywhere(1)
	if err != nil {
		return nil, err
	}
	host := net.JoinHostPort("127.0.0.1", strconv.Itoa(free[0].HTTP))
	p, err := local.Launch(local.Command{
		Name: "bare server", Path: s.Binary, Log: r.File("bare.log"),
		Args: []string{"bench", "bare-server", "--http", host, "--answer", strconv.Itoa(call.answer)},
	})
	if err != nil {
		return nil, err
	}
	if err := listens(ctx, host, p); err != nil {
		p.Kill()
		return nil, err
	}
	return &bareServer{call, rig.NewWire(host), p}, nil
}

func (b *bareServer) name() string { return bareName }
func (b *bareServer) stop()        { b.process.Kill() }

func (b *bareServer) drive(ctx context.Context, clients int, s *Speed) (SpeedRun, error) {
	return watch([]int{b.process.Pid()}, func() (drive.Row, error) {
		return s.loop(ctx, clients, 0, func(context.Context, int) error {
			answer, err := b.wire.Exchange(0, b.call.method, "/", "", b.call.body)
			if err == nil && len(answer) != b.call.answer {
				err = fmt.Errorf("the bare server answered %d bytes, not %d", len(answer), b.call.answer)
			}
			return err
		})
	})
}
