package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// testFlag is the flag of "okapi serve" for a member in memory.
const testFlag = "test"

// addTest adds testFlag to a command.
func addTest(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool(testFlag, false, "Run a member for tests: in memory, on free ports, without the settings in the environment. "+
		"It prints its addresses as one line of JSON when it is ready. If standard input is a pipe, it stops when that is closed.")
}

// runInMemory runs "okapi serve --test".
func runInMemory(cmd *cobra.Command, errs io.Writer) error {
	flags := given(cmd.Flags())
	if flags[checkFlag] == "true" {
		return errors.New("--check looks at the machine of a real server: leave out --check or --test")
	}
	delete(flags, testFlag)
	cfg, err := server.ConfigInMemory(flags)
	if err != nil {
		return err
	}
	return run(func(ctx context.Context, cfg config.Config, log *slog.Logger, out io.Writer) error {
		return serveInMemory(ctx, cfg, log, cmd.InOrStdin(), out)
	}, cfg, cmd.OutOrStdout(), errs)
}

// serveInMemory runs a member in memory until ctx ends, or until the parent process closes in.
func serveInMemory(ctx context.Context, cfg config.Config, log *slog.Logger, in io.Reader, out io.Writer) error {
	member := server.Embed(cfg, log, server.EmbedOptions{Memory: vfs.NewMem(1)})
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if isPipe(in) {
		go func() { // A read cannot be interrupted, so nothing waits for this. The end of the process ends it.
			_, _ = io.Copy(io.Discard, in) // An error is an end too.
			stop()
		}()
	}
	for ready := member.Ready; ; ready = nil {
		select {
		case <-ready:
			if err := json.NewEncoder(out).Encode(testAddressesOf(&cfg, member.Addresses())); err != nil {
				return errors.Join(fmt.Errorf("print the addresses: %w", err), member.Stop())
			}
		case <-member.Done:
			return member.Stop()
		case <-ctx.Done():
			return member.Stop()
		}
	}
}

// isPipe reports whether another process holds the other end of in. Node.js makes its pipes of sockets. A terminal and
// /dev/null are no pipes: a shell gives the latter to a command in the background.
func isPipe(in io.Reader) bool {
	file, is := in.(*os.File)
	if !is {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}

// testAddresses is the line that "okapi serve --test" prints. A field is missing if the flags have turned its port off.
type testAddresses struct {
	ZooKeeper string `json:"zookeeper,omitempty"`
	Etcd      string `json:"etcd,omitempty"`
	URL       string `json:"url,omitempty"`
}

// testAddressesOf returns the first TCP address of each protocol.
func testAddressesOf(cfg *config.Config, all *server.Addresses) (a testAddresses) {
	if len(all.ZooKeeper) > 0 {
		a.ZooKeeper = localAddress(all.ZooKeeper[0].String())
	}
	if i := slices.IndexFunc(all.Clients, func(a net.Addr) bool { return a.Network() == "tcp" }); i >= 0 {
		a.Etcd = localAddress(all.Clients[i].String())
		if a.URL = "http://" + a.Etcd; config.IsSecure(cfg.ListenClientURLs[i]) {
			a.URL = "https://" + a.Etcd
		}
	}
	return a
}
