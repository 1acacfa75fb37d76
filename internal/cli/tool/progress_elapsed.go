package tool

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// interactiveCommands give the terminal to another program or to the user, or wait by design.
var interactiveCommands = [...]string{"browse", "edit", "lock", "elect", "watch", "top", "put", "create", "import", "add", "passwd"}

// elapsedAfter is how long a command may print nothing before it shows that it works.
const elapsedAfter = 2 * time.Second

// ShowElapsed shows at a terminal how long a command has worked, for work that cannot be counted. The line goes when
// the command first prints something, or calls stop.
func ShowElapsed(cmd *cobra.Command) (stop func()) {
	out, errs := cmd.OutOrStdout(), cmd.ErrOrStderr()
	if !terminal.Is(errs) || slices.Contains(interactiveCommands[:], cmd.Name()) {
		return func() {}
	}
	var running sync.WaitGroup
	stopped := make(chan struct{})
	running.Go(func() {
		p := newProgress(errs, "")
		defer p.end()
		for next := elapsedAfter; ; next = time.Second {
			select {
			case <-stopped:
				return
			case <-time.After(next):
				p.say(func(took time.Duration) string { return fmt.Sprintf("working for %v", took.Round(time.Second)) })
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})
	cmd.SetOut(terminal.BeforeWrite(out, stop))
	cmd.SetErr(terminal.BeforeWrite(errs, stop))
	return stop
}

// askPasswordAfter returns AskPassword for a command that must first remove its progress.
func askPasswordAfter(stop func()) func(whose string) (string, error) {
	return func(whose string) (string, error) {
		stop()
		return AskPassword(whose)
	}
}
