package tool

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/cli/client"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func TestMain(m *testing.M) {
	effort.Parallel(16)
	debug.SetGCPercent(400) // The heap is small and mostly garbage, so the default collects all the time.
	os.Exit(m.Run())
}

// serveMember runs a single member until the test ends, and returns its endpoint. The member has the newest feature
// level at once. flags are further flags as "name=value". Without data-dir among them, the data are in memory.
func serveMember(t *testing.T, flags ...string) (endpoint string) {
	t.Helper()
	endpoint = "unix://" + filepath.Join(shortTempDir(t), "s")
	given := map[string]string{"listen-client-urls": endpoint, "listen-zookeeper": "", "bcrypt-cost": "4"}
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		given[name] = value
	}
	dir, onDisk := given["data-dir"]
	delete(given, "data-dir")
	cfg, err := server.ConfigInMemory(given)
	if err != nil {
		t.Fatal(err)
	}
	options := server.EmbedOptions{Memory: vfs.NewMem(1)}
	if onDisk {
		cfg.DataDir, options.Memory = dir, nil
	}
	member := server.Embed(cfg, slog.New(slog.DiscardHandler), options)
	t.Cleanup(func() {
		if err := member.Stop(); err != nil {
			t.Errorf("the member ended with %v", err)
		}
	})
	select {
	case <-member.Ready:
	case <-member.Done:
		t.Fatal("the member ended instead of serving")
	}
	return endpoint
}

// shortTempDir is t.TempDir with a path that is short enough for a unix socket.
func shortTempDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "okapi")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func openClient(t *testing.T, c *client.Client, endpoint string) {
	t.Helper()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	c.Add(flags)
	if err := errors.Join(flags.Set("endpoints", endpoint), c.Open()); err != nil {
		t.Fatal(err)
	}
}

// streams are the streams of a command. An input that is nil is empty, and an output that is nil is ignored.
type streams struct {
	in        io.Reader
	out, errs io.Writer
}

// okapi runs a command line of this package.
func (s streams) okapi(ctx context.Context, endpoint string, args ...string) error {
	root := &cobra.Command{Use: "okapi", SilenceErrors: true, SilenceUsage: true}
	root.AddGroup(Groups()...)
	root.AddCommand(Commands()...)
	if s.in == nil {
		s.in = new(bytes.Buffer)
	}
	if s.errs == nil {
		s.errs = io.Discard
	}
	root.SetIn(s.in)
	root.SetOut(terminal.New(s.out))
	root.SetErr(terminal.New(s.errs))
	root.SetArgs(append([]string{args[0], "--endpoints", endpoint}, args[1:]...))
	return root.ExecuteContext(ctx)
}

// okapi runs a command line as a script does, and returns its output.
func okapi(t *testing.T, endpoint string, args ...string) (out string, err error) {
	t.Helper()
	var buffer bytes.Buffer
	err = streams{out: &buffer}.okapi(t.Context(), endpoint, args...)
	return buffer.String(), err
}
