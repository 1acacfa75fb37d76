package embed_test

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/embed"
)

// The tests with real clients are in the module test/embed.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestLeavesNothingBehind(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	t.Setenv("TMPDIR", folder)
	t.Setenv("OKAPI_DATA_DIR", folder)
	t.Setenv("ETCD_DATA_DIR", folder)
	t.Setenv("OKAPI_MAX_TXN_OPS", "not a number")
	memoryLimit := debug.SetMemoryLimit(-1)
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())

	m := embed.Start(t)
	link, err := m.NewLink()
	must(t, err)
	post(m.URL()+"/v3/kv/put", `{"key": "YQ=="}`)
	must(t, m.Restart())
	link.Partition()
	for _, address := range []string{m.EtcdAddr(), m.ZooKeeperAddr(), link.EtcdAddr(), link.ZooKeeperAddr()} {
		conn, err := net.Dial("tcp", address)
		must(t, err)
		defer conn.Close()
	}
	if files, err := os.ReadDir(folder); err != nil || len(files) > 0 {
		t.Errorf("files on the disk: got %v, %v, want none", files, err)
	}
	must(t, m.Close())
	if got := debug.SetMemoryLimit(-1); got != memoryLimit {
		t.Errorf("memory limit of the process: got %d, want %d", got, memoryLimit)
	}
}

// A four-letter word comes with the end of its sender's direction, as from netcat.
func TestAnswerAfterHalfClose(t *testing.T) {
	m := embed.Start(t)
	for range 20 {
		m.Partition() // So the end arrives right behind the word, and mostly before the answer.
		conn, err := net.Dial("tcp", m.ZooKeeperAddr())
		must(t, err)
		defer conn.Close()
		_, err = io.WriteString(conn, "srvr")
		must(t, errors.Join(err, conn.(*net.TCPConn).CloseWrite()))
		m.Heal()
		if got, err := io.ReadAll(conn); err != nil || !strings.Contains(string(got), "Mode: standalone") {
			t.Fatalf("got %q, %v, want the mode standalone", got, err)
		}
	}
}

func TestFlags(t *testing.T) {
	m := embed.Start(t, embed.WithFlag("--max-request-bytes", "2000"))
	answer := post(m.URL()+"/v3/kv/put", `{"key": "`+strings.Repeat("YWFh", 1000)+`"}`)
	if want := "etcdserver: request is too large"; answer["message"] != want {
		t.Errorf("a large put: got %v, want %q", answer, want)
	}
	for flag, want := range map[string]string{
		"no-such-flag":     "is not a flag",
		"data-dir":         "keeps its data in memory",
		"initial-cluster":  "is alone",
		"listen-zookeeper": "chooses its addresses",
		"log-level":        "use WithLogger",
		"max-txn-ops":      `--max-txn-ops: "x"`,
	} {
		if _, err := embed.New(embed.WithFlag(flag, "x")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--%s: got %v, want an error with %q", flag, err, want)
		}
	}
}

func TestMisuse(t *testing.T) {
	m := embed.Start(t, embed.WithFlag("disk-reserve", "0"))
	if err := m.Expire(42); !errors.Is(err, embed.ErrNotFound) {
		t.Errorf("Expire of an unknown id: got %v, want ErrNotFound", err)
	}
	if m.FillDisk() == nil {
		t.Error("FillDisk without a reserve: got no error")
	}
	const year = 365 * 24 * time.Hour
	must(t, m.Advance(99*year))
	for _, d := range []time.Duration{-1, 2 * year} {
		if m.Advance(d) == nil {
			t.Errorf("Advance(%v): got no error", d)
		}
	}
	must(t, m.Crash())
	for _, err := range []error{m.Advance(1), m.Expire(1), m.FillDisk(), m.FreeDisk(), m.Crash()} {
		if !errors.Is(err, embed.ErrStopped) {
			t.Errorf("after Crash: got %v, want ErrStopped", err)
		}
	}
	must(t, m.Close())
	if _, err := m.NewLink(); !errors.Is(err, embed.ErrStopped) || !errors.Is(m.Restart(), embed.ErrStopped) {
		t.Errorf("after Close: NewLink gives %v and Restart %v, want ErrStopped", err, m.Restart())
	}
}
