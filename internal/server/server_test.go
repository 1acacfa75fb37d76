package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestMain fails if goroutines are left when all tests have ended.
func TestMain(m *testing.M) {
	effort.Parallel(16)
	servertest.TempDirInMemory()
	debug.SetGCPercent(400) // The heap is small and mostly garbage, so the default collects all the time.
	// The first lookup of a name makes channels for all later ones. They must not belong to a bubble of synctest.
	_, _ = net.LookupHost("localhost")
	goleak.VerifyTestMain(m)
}

// greeting is a channel for the first line that a member prints when it is ready.
type greeting chan string

func (g greeting) Write(p []byte) (int, error) {
	select {
	case g <- string(p):
	default: // Only the first line matters.
	}
	return len(p), nil
}

// TestRun starts and stops a member twice in one directory. Nothing is left running.
func TestRun(t *testing.T) {
	t.Parallel()
	zooKeeper, commands := freeAddress(t), freeAddress(t)
	flags := []string{
		"data-dir=" + t.TempDir() + "/a/b", "listen-zookeeper=" + zooKeeper, "listen-zookeeper-admin=" + commands, "listen-client-urls=http://" + freeAddress(t),
		"listen-peer-urls=http://" + freeAddress(t),
	}
	log := slog.New(slog.DiscardHandler)
	for range 2 {
		ctx, stop := context.WithCancel(t.Context())
		ready, ended := make(greeting, 1), make(chan error, 1)
		cfg := load(t, flags...)
		go func() { ended <- Run(ctx, cfg, log, ready) }()
		select {
		case text := <-ready:
			if !strings.HasPrefix(text, "okapi "+version.Version+" is ready: member default") {
				t.Errorf("it greets with %q", text)
			}
		case err := <-ended:
			t.Fatalf("it ended instead of serving: %v", err)
		}
		if got := ask(t, zooKeeper, "isro"); got != "rw" {
			t.Errorf("isro says %q", got)
		}
		if got := ask(t, commands, "GET /commands/monitor HTTP/1.0\r\n\r\n"); !strings.Contains(got, `"server_state" : "standalone"`) {
			t.Errorf("the AdminServer says %q", got)
		}
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, it ended with %v", err)
		}
	}
}

// etcd clients can use a unix socket, even if a killed process has left its file there.
func TestSocket(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/okapi.sock"
	left, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	left.SetUnlinkOnClose(false)
	if _, err := listen.OpenSocket(path); err == nil || !strings.Contains(err.Error(), "is in use") {
		t.Errorf("a socket that somebody listens at: %v", err)
	}
	left.Close()
	flags := []string{
		"data-dir=" + t.TempDir(), "name=n1", "listen-client-urls=unix://" + path, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t),
	}
	runMember(t, "unix:"+path, flags, func(conn *grpc.ClientConn) {
		if _, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
			t.Error(err)
		}
	})
}

// ask sends a four-letter word.
func ask(t *testing.T, address, word string) string {
	t.Helper()
	conn, err := dial(t, address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, word); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

// A member that must stop while it asks others for its id does not wait for their answers.
func TestStopWhileJoining(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		if conn, err := silent.Accept(); err == nil {
			defer conn.Close()
			stop()
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	peer, dir := "http://"+freeAddress(t), t.TempDir()+"/data"
	err = Run(ctx, load(t, "data-dir="+dir, "name=n1", "initial-cluster-state=existing", "listen-peer-urls="+peer,
		"initial-cluster=n1="+peer+",n2=http://"+silent.Addr().String()), slog.New(slog.DiscardHandler), io.Discard)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("it ended with %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it has left a data directory: %v", err)
	}
}
