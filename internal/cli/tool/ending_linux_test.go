package tool

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// TestEndings: after Ctrl-C, kill or a closed terminal, a command cleans up before it ends.
func TestEndings(t *testing.T) {
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		if signal.Ignored(s) {
			continue // The tests are running with nohup.
		}
		c := command(groupData, &cobra.Command{SilenceErrors: true, SilenceUsage: true}, nil, func(ctx context.Context, _ *session, _ []string) error {
			if err := syscall.Kill(os.Getpid(), s); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		})
		c.SetArgs([]string{"--endpoints", "unix://" + t.TempDir() + "/nobody"}) // It is never connected to.
		var own exitError
		if err := c.Execute(); !errors.As(err, &own) || own.status != statusInterrupted {
			t.Errorf("%v: %v, want status %d", s, err, statusInterrupted)
		}
	}
}

// TestImportIsInterrupted: the user can end the command before typing any item.
func TestImportIsInterrupted(t *testing.T) {
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer out.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	c := importCommand()
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetIn(in)
	c.SetArgs([]string{"-", "--endpoints", "unix://" + t.TempDir() + "/nobody"})
	var own exitError
	if err := c.ExecuteContext(ctx); !errors.As(err, &own) || own.status != statusInterrupted {
		t.Errorf("%v, want status %d", err, statusInterrupted)
	}
}

// TestOverdue: if the time is too short, the error names the flag --timeout.
func TestOverdue(t *testing.T) {
	c := command(groupData, &cobra.Command{SilenceErrors: true, SilenceUsage: true}, nil, func(ctx context.Context, _ *session, _ []string) error {
		<-ctx.Done()
		return fmt.Errorf("wait: %w", ctx.Err())
	})
	c.SetArgs([]string{"--timeout", "1ms", "--endpoints", "unix://" + t.TempDir() + "/nobody"})
	if err := c.Execute(); !errors.Is(err, context.DeadlineExceeded) || err.Error() != "wait: --timeout 1ms is over" {
		t.Errorf("got %v", err)
	}
}

// TestExitStatuses: scripts depend on the exit status for each kind of error.
func TestExitStatuses(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0}, {syscall.EPIPE, 0}, {&net.OpError{Err: syscall.EPIPE}, 1},
		{errors.New("odd"), 1}, {exitError{status: 9}, 9}, {context.Canceled, 130}, {client.ErrNoAnswer, 5}, {fmt.Errorf("%w: %w", client.ErrNoAnswer, syscall.EPIPE), 5}, {client.Problem{Problem: missing}, 3}, {client.Problem{Problem: api.Problem{Code: "key-not-found"}}, 3},
		{client.Problem{Problem: changed}, 4}, {client.Problem{Problem: api.Problem{Code: "timeout"}}, 5}, {client.Problem{Problem: api.Problem{Code: "not-done"}}, 5}, {client.Problem{Problem: api.Problem{Code: "unknown-outcome"}}, 6}, {client.Problem{Problem: api.Problem{Code: "no-auth"}}, 1},
	} {
		err := c.err
		if err != nil {
			err = fmt.Errorf("did: %w", err)
		}
		status, own := 0, exitError{}
		if got := withStatus(err); errors.As(got, &own) {
			status = own.status
		} else if got != nil {
			status = 1
		}
		if status != c.want {
			t.Errorf("%v has status %d, want %d", c.err, status, c.want)
		}
	}
}

// TestClosedPipe: a command cleans up when the reader of its output has gone, and does not claim success.
func TestClosedPipe(t *testing.T) {
	in, out, err := os.Pipe()
	if err := errors.Join(err, in.Close()); err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	c := command(groupData, &cobra.Command{SilenceErrors: true, SilenceUsage: true}, nil, func(ctx context.Context, s *session, _ []string) error {
		if fmt.Fprintln(s.out, "x"); ctx.Err() == nil {
			t.Error("the command goes on")
		}
		return nil
	})
	c.SetOut(out)
	c.SetArgs([]string{"--endpoints", "unix://" + t.TempDir() + "/nobody"})
	if own, _ := errors.AsType[exitError](c.Execute()); own.status != statusBrokenPipe {
		t.Errorf("status %d, want %d", own.status, statusBrokenPipe)
	}
	// With any other writer, os/exec would wait for the daemons that the hook starts.
	watch := watchCommand()
	watch.SetOut(out)
	watch.SetContext(t.Context())
	err = watch.Flags().Set("exec", "true")
	_, stop := watchPipe(watch)
	if stop(); err != nil || watch.OutOrStdout() != out {
		t.Errorf("the hook of watch does not get the pipe itself: %v", err)
	}
}
