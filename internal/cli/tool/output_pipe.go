package tool

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
)

// commandsWithChild pass their output on to another process, which needs the file itself.
var commandsWithChild = [...]string{"browse", "edit", "lock", "elect"}

// watchPipe returns a context that ends with the cause EPIPE when the reader of a command's output has gone, as in
// "okapi ls | head". SIGPIPE would kill the command before it has closed its sessions.
func watchPipe(cmd *cobra.Command) (_ context.Context, stop func()) {
	file, _ := cmd.OutOrStdout().(*os.File)
	if info, err := file.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 || slices.Contains(commandsWithChild[:], cmd.Name()) {
		return cmd.Context(), func() {}
	}
	ctx, cancel := context.WithCancelCause(cmd.Context())
	cmd.SetOut(pipeWriter{file, cancel})
	unread := make(chan os.Signal, 1) // Sockets raise the signal too, so it proves nothing.
	signal.Notify(unread, syscall.SIGPIPE)
	return ctx, func() { signal.Stop(unread) }
}

type pipeWriter struct {
	file   *os.File
	cancel context.CancelCauseFunc
}

// Write implements io.Writer.
func (w pipeWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if errors.Is(err, syscall.EPIPE) {
		w.cancel(err)
	}
	return n, err
}
