package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// hold waits for the lock, runs the command while it holds the lock, and releases it. There may be no command.
func (h *lockFlags) hold(ctx context.Context, s *session, tell func(*api.LockPosition) error) (err error) {
	p := s.Queue(api.LockRequest{Name: h.name, TTLMS: h.ttl.Milliseconds(), Like: h.like, Elects: h.elects, Label: h.as}, suspendClock())
	defer func() {
		if left := p.Leave(context.WithoutCancel(ctx)); left != nil && err == nil {
			fmt.Fprintf(s.errs, "the lock is free only after %v: %v\n", h.ttl, left)
		}
	}()
	if err := h.await(ctx, p, tell); err != nil {
		return err
	}
	if len(h.command) > 0 {
		return h.run(ctx, s, p)
	}
	for {
		if err := h.await(ctx, p, tell); err != nil {
			return cmp.Or(ctx.Err(), err) // The lock was held, so the error is not that there was too little time.
		}
	}
}

// await waits until the lock is held. It calls tell when the holder changes.
func (h *lockFlags) await(ctx context.Context, p *client.LockPlace, tell func(*api.LockPosition) error) error {
	for {
		news, err := p.Next(ctx)
		switch {
		case errors.Is(err, client.ErrLost):
			p.Again()
			continue
		case errors.Is(err, context.DeadlineExceeded):
			return exitError{errors.New("the lock was not free in time"), statusTaken}
		case err != nil:
			return err
		}
		if news {
			if err := tell(&p.Position); err != nil {
				return err
			}
		}
		if p.Position.Place.Holds {
			return nil
		}
		if h.noWait {
			return exitError{fmt.Errorf("%s holds the lock", holderOf(&p.Position)), statusTaken}
		}
	}
}

func holderOf(s *api.LockPosition) string {
	if s.First.Label != "" {
		return s.First.Label
	}
	return "session or lease " + s.First.Owner
}

// run runs a command while the lock is held, and returns how it ended.
func (h *lockFlags) run(ctx context.Context, s *session, p *client.LockPlace) error {
	token := strconv.FormatInt(p.Position.Place.Token, 10)
	cmd := exec.Command(h.command[0], h.command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, terminal.Raw(s.out), terminal.Raw(s.errs)
	cmd.Env = append(os.Environ(), "OKAPI_FENCING_TOKEN="+token, "OKAPI_LOCK="+h.name.String(), "OKAPI_LOCK_PLACE="+p.Position.Place.Name.String())
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, forwarded...)
	defer signal.Stop(signals)
	if ctx.Err() != nil {
		return ctx.Err() // A signal came before the start.
	}
	child, ended := newChild(cmd), make(chan error, 1)
	started := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { runChild(cmd, started, ended) })
	defer running.Wait()
	if err := <-started; err != nil {
		return exitError{fmt.Errorf("%s cannot be run: %w", h.command[0], err), 127}
	}
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx))
	var keeper sync.WaitGroup
	lost := make(chan error, 1)
	keeper.Go(func() { lost <- runRenewal(keeping, p) })
	err := h.watch(s, p, child, events{signals, ended, lost})
	stop()
	keeper.Wait() // After this, no other goroutine uses the place.
	return err
}

// events are what watch waits for.
type events struct {
	signals     chan os.Signal
	ended, lost chan error
}

// runChild starts a command and waits for its end. It stays on one thread, because the system kills the command when
// the thread that has started it ends.
func runChild(cmd *exec.Cmd, started, ended chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := cmd.Start()
	if started <- err; err == nil {
		ended <- cmd.Wait()
	}
}

// runRenewal renews the place of a contender that holds the lock. It returns when the lock is lost.
func runRenewal(ctx context.Context, p *client.LockPlace) error {
	for {
		if _, err := p.Next(ctx); err != nil {
			return err
		}
		if !p.Position.Place.Holds {
			return client.ErrLost
		}
	}
}

// lookInterval is the time between two checks of the clock. A machine that was suspended has lost the lock.
const lookInterval = 100 * time.Millisecond

// watch waits for the end of a command. If the lock is lost, or may be lost soon, it ends the command in time: first
// with SIGTERM, and then with SIGKILL.
func (h *lockFlags) watch(s *session, p *client.LockPlace, child child, on events) error {
	look := time.NewTicker(lookInterval)
	defer look.Stop()
	reserve := h.ttl / 16 // for clocks with different speeds, and for the end of the command
	var ends time.Time    // the time for SIGKILL, after SIGTERM was sent
	ask := func(why string) {
		if ends.IsZero() {
			fmt.Fprintf(s.errs, "%s: the command is ended\n", why)
			child.signal(syscall.SIGTERM)
			ends = time.Now().Add(h.grace)
		}
	}
	for {
		select {
		case err := <-on.ended:
			return statusOf(err, !ends.IsZero())
		case sig := <-on.signals:
			child.forward(sig)
		case err := <-on.lost:
			ask(err.Error())
		case <-look.C:
		}
		sure := p.KeptFor() - reserve
		if sure < h.grace {
			ask("no member has answered for long, so the lock may be lost")
		}
		if !ends.IsZero() && (time.Now().After(ends) || sure <= 0) {
			child.signal(syscall.SIGKILL)
		}
	}
}

// statusLost is the exit status if the command was ended because the lock was lost.
const statusLost = 8

// statusOf returns the exit status of the command as an error.
func statusOf(err error, lost bool) error {
	var exit *exec.ExitError
	switch {
	case lost:
		return exitError{client.ErrLost, statusLost}
	case err == nil:
		return nil
	case errors.As(err, &exit):
		if how, ok := exit.Sys().(syscall.WaitStatus); ok && how.Signaled() {
			return exitError{status: 128 + int(how.Signal())} // This is the status that shells return.
		}
		return exitError{status: exit.ExitCode()}
	}
	return err
}

// suspendClock returns a clock that also runs while the machine is suspended.
func suspendClock() func() time.Duration {
	if _, ok := uptime(); ok {
		return func() time.Duration {
			up, _ := uptime()
			return up
		}
	}
	start := time.Now()
	return func() time.Duration {
		now := time.Now()
		// Round removes the monotonic part. Then the difference is that of the wall clock.
		return max(now.Sub(start), now.Round(0).Sub(start.Round(0)))
	}
}

// uptime returns the time since the machine started, including the time while it was suspended. It works on Linux only.
func uptime() (time.Duration, bool) {
	text, err := os.ReadFile("/proc/uptime")
	if err != nil {
		return 0, false
	}
	first, _, _ := strings.Cut(string(text), " ")
	up, err := time.ParseDuration(first + "s")
	return up, err == nil
}
