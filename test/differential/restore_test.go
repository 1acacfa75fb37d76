package differential

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/test/harness"
)

// kindRestore is the step that saves a backup of one of the servers and starts both again from it.
const kindRestore = "begin with a backup"

// restore starts both servers again from a backup of one of them. Sometimes it also increases the revision, which drops
// the history.
func (r *run) restore(number int, random *rand.Rand) string {
	if text := r.settle(); text != "" {
		return text
	}
	r.tally.restores++
	r.tally.kinds[kindRestore]++
	of := pick(random, r.sides()...)
	file := filepath.Join(r.t.TempDir(), "backup.db")
	if err := of.save(file); err != nil {
		return fmt.Sprintf("%s: save a backup: %v", of, err)
	}
	r.closeTap()
	var flags []string
	if oneIn(random, 3) && r.world.revision > 1 { // etcdutl takes an empty store for revision 0.
		by := 1 + random.Int64N(1000)
		flags = []string{"--bump-revision", fmt.Sprint(by), "--mark-compacted"}
		r.world.revision += by
		r.world.compacted = r.world.revision
		r.world.history = []event{{revision: r.world.revision}}
	}
	for _, s := range r.sides() {
		s.stop()
		if err := os.RemoveAll(s.member.DataDir); err != nil {
			return err.Error()
		}
		s.restore(r.t, s.member, file, flags)
	}
	for _, s := range r.sides() {
		s.start(r.t)
	}
	clear(r.world.streams[:])
	r.note(number, fmt.Sprintf("begin with a backup of %s %q", of.name, flags), answer{})
	return r.openTap()
}

// save writes a backup, as etcdctl does.
func (s *side) save(file string) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	parts, err := pb.NewMaintenanceClient(s.conn).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	var all bytes.Buffer
	for {
		part, err := parts.Recv()
		if errors.Is(err, io.EOF) {
			return os.WriteFile(file, all.Bytes(), 0o600)
		}
		if err != nil {
			return err
		}
		all.Write(part.GetBlob())
	}
}

// restoreOkapi makes a member of okapi start from a backup.
func restoreOkapi(t testing.TB, m *harness.Member, file string, flags []string) {
	args := append([]string{"snapshot", "restore", file}, flags...)
	if answer := tools.RunOkapi(t, append(args, m.Args()[1:]...)...); answer.Failed() {
		t.Fatalf("okapi snapshot restore: %v", answer)
	}
}

// restoreEtcd makes a real etcd start from a backup.
func restoreEtcd(t testing.TB, m *harness.Member, file string, flags []string) {
	args := append([]string{"snapshot", "restore", file}, flags...)
	if answer := tools.RunEtcdutl(t, append(args, harness.Identity(m)...)...); answer.Failed() {
		t.Fatalf("etcdutl snapshot restore: %v", answer)
	}
}
