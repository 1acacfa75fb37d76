package foreign

import (
	"context"
	"io"
	"log/slog"
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

func TestMain(m *testing.M) {
	effort.Parallel(16)
	servertest.TempDirInMemory()
	os.Exit(m.Run())
}

// startMember runs an okapi in this process until the test ends. It returns when the member serves.
func startMember(t *testing.T, flags map[string]string) {
	t.Helper()
	cfg, err := config.Load(config.Inputs{ReadFile: os.ReadFile, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background()) // The cleanups of clients still need the member.
	ready, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := server.Run(ctx, cfg, slog.New(slog.DiscardHandler), out)
		out.Close()
		ended <- err
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the member ended with %v", err)
		}
	})
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		t.Fatal("the member ended instead of serving")
	}
	go io.Copy(io.Discard, ready) //nolint:errcheck // It ends with the member.
}
