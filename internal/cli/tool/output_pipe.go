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

// hasChild reports whether a command passes its output on to another process, which needs the file itself.
func hasChild(cmd *cobra.Command) bool {
	return cmd.Flags().Changed("exec") || slices.Contains([]string{"browse", "edit", "lock", "elect"}, cmd.Name())
}

// watchPipe returns a context that ends with the cause EPIPE when the reader of a command's output has gone, as in
// "okapi ls | head". SIGPIPE would kill the command before it has closed its sessions.
func watchPipe(cmd *cobra.Command) (_ context.Context, stop func()) {
	file, _ := cmd.OutOrStdout().(*os.File)
	if info, err := file.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 || hasChild(cmd) {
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
