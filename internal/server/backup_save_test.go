package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// socketClient returns a client for the admin socket in a data directory.
func socketClient(folder string) *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(folder, "okapi.sock"))
	}}}
}

// A backup has every znode, so a client that may not read one of them gets no backup. The user of the server can always
// get one, at the socket in the data directory.
func TestBackupOfClosedZnodes(t *testing.T) {
	t.Parallel()
	folder, address := t.TempDir(), freeAddress(t)
	socket := socketClient(folder)
	port := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	flags := []string{"data-dir=" + folder, "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
	runMember(t, address, flags, func(conn *grpc.ClientConn) {
		save := func(from *http.Client) (status int, body string) {
			answer, err := from.Get("http://" + address + "/okapi/v1/snapshot")
			if err != nil {
				t.Fatal(err)
			}
			defer answer.Body.Close()
			text, err := io.ReadAll(answer.Body)
			if err != nil {
				t.Fatal(err)
			}
			return answer.StatusCode, string(text)
		}
		for range 5 { // Each one releases its place among the backups of clients.
			if status, body := save(&port); status != http.StatusOK {
				t.Errorf("while all znodes are open: %d %s", status, body)
			}
			if err := saveAsEtcd(t.Context(), conn); !errors.Is(err, io.EOF) {
				t.Errorf("etcd's snapshot: %v", err)
			}
		}
		const closed = `{"items":[{"name":"/closed","value":"secret","acl":[{"perms":"cdrwa","scheme":"ip","id":"10.9.9.9"}]}]}`
		awaitNewestLevel(t, address) // Edits need it.
		if text := post(t, address, closed); !strings.Contains(text, "revision") {
			t.Fatalf("the edit: %s", text)
		}
		if status, body := save(&port); status != http.StatusForbidden || strings.Contains(body, "secret") || !strings.Contains(body, "--zookeeper-user") {
			t.Errorf("a client that cannot read it: %d %.200q", status, body)
		}
		if status, body := save(socket); status != http.StatusOK || !strings.HasPrefix(body, "okapisnp") {
			t.Errorf("the user of the server: %d %.200q", status, body)
		}
	})
}

// TestBackupEndsWithItsClient: nothing more is written when the client has gone.
func TestBackupEndsWithItsClient(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var out strings.Builder
	w := &contextWriter{ctx, &out}
	if n, err := io.WriteString(w, "ab"); n != 2 || err != nil {
		t.Errorf("%d bytes are written, %v", n, err)
	}
	stop()
	if _, err := io.WriteString(w, "cd"); !errors.Is(err, context.Canceled) || out.String() != "ab" {
		t.Errorf("after its end: %v, and the file has %q", err, &out)
	}
}

// saveAsEtcd reads a snapshot in etcd's format to its end, which is io.EOF.
func saveAsEtcd(ctx context.Context, conn *grpc.ClientConn) error {
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	for err == nil {
		_, err = stream.Recv()
	}
	return err
}

// TestBackupsLeaveDiskSpace: a backup that would use the last disk space is refused, in both formats. Its place among
// the backups of clients is free again.
func TestBackupsLeaveDiskSpace(t *testing.T) {
	t.Parallel()
	cfg := load(t, "data-dir="+t.TempDir(), "listen-zookeeper=", "listen-client-urls=http://"+freeAddress(t), "listen-peer-urls=http://"+freeAddress(t))
	m := built(t, cfg, listen.Network{})
	c := m.clusterAdmin()
	if c.backups.Reserve <= cfg.DiskReserveBytes {
		t.Errorf("backups leave %d bytes, and the disk is called low below %d", c.backups.Reserve, cfg.DiskReserveBytes)
	}
	checkLastBackup(t, m)
	c.backups.Reserve = 1 << 60 // more than any disk has
	for range 5 {               // more than there are places for backups
		if _, err := c.Backup(t.Context()); !vfs.IsNoSpace(err) {
			t.Fatalf("in etcd's format: %v, want that there is no space", err)
		}
		if _, err := c.writeBackup(t.Context()); !vfs.IsNoSpace(err) {
			t.Fatalf("in okapi's format: %v, want that there is no space", err)
		}
	}
}

// checkLastBackup checks that a backup counts as the last one only when its client has all of it. An alert relies on
// that.
func checkLastBackup(t *testing.T, m *member) {
	t.Helper()
	c := m.clusterAdmin()
	whole, err := c.Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer whole.Close()
	lost, client := io.Pipe()
	lost.Close()
	file := &sentReader{strings.NewReader("all of it"), c.saved}
	for _, step := range []struct {
		name   string
		read   func() error
		counts bool
	}{
		{"in etcd's format, by a client that goes away", func() error { _, err := whole.WriteTo(client); return err }, false},
		{"in etcd's format", func() error { _, err := whole.WriteTo(io.Discard); return err }, true},
		{"in okapi's format, a part", func() error { _, err := file.Read(make([]byte, 3)); return err }, false},
		{"in okapi's format", func() error { _, err := io.Copy(io.Discard, file); return err }, true},
	} {
		m.backedUp.Store(0)
		if err := step.read(); (m.backedUp.Load() != 0) != step.counts {
			t.Errorf("%s: the last backup is at %d (%v)", step.name, m.backedUp.Load(), err)
		}
	}
}
