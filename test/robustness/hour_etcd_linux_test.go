package robustness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// runbooks is an operator with the habits of etcd: it treats the folder member in a data directory as the data of a
// member, and changes the members with etcd's API.
type runbooks struct {
	*hour
	etcdutl string // program
}

// newEtcdHour returns an hour of a cluster whose members are started by "okapi etcd".
func newEtcdHour(t *testing.T, etcdutl string, seed uint64) *hour {
	t.Helper()
	t.Logf("seed %d: okapi etcd", seed)
	cluster := harness.NewCluster(t, tools, 3, "--log-level", "info", "--log-format", "text")
	for _, m := range cluster.Members {
		harness.UseEtcdCommand(m)
	}
	r := &runbooks{hour: newHour(t, cluster, seed), etcdutl: etcdutl}
	always := func() bool { return true }
	r.acts = []act{
		{3, always, r.replaceEmptied}, {2, always, r.moveAwayAndBack}, {2, always, r.goOnWithCopy}, {2, always, r.restoreMember},
		{1, always, r.kill}, {1, always, r.move}, {1, always, r.moveLeader},
	}
	return r.hour
}

// memberFolder returns the folder that has all data of a member, as in an etcd.
func memberFolder(m *harness.Member) string { return filepath.Join(m.DataDir, "member") }

// replaceEmptied removes a stopped member from the cluster, adds it again, deletes its data, and starts it as a new
// member. In half of the cases it is a learner first.
func (r *runbooks) replaceEmptied() {
	m, learner := r.any(), r.random.IntN(2) == 0
	how := "member add"
	if learner {
		how = "member add --learner"
	}
	r.step("stop "+m.Name+", member remove, "+how+", delete its folder member and start it", func() {
		id, err := strconv.ParseUint(r.idAt(m), 16, 64)
		r.must(err)
		m.Terminate()
		r.farewell(m)
		r.change("member remove", rpctypes.ErrMemberNotFound, func(ctx context.Context) error {
			_, err := r.watcher.MemberRemove(ctx, id)
			return err
		})
		r.change(how, rpctypes.ErrPeerURLExist, func(ctx context.Context) error {
			add := r.watcher.MemberAdd
			if learner {
				add = r.watcher.MemberAddAsLearner
			}
			_, err := add(ctx, []string{"http://" + m.Peer})
			return err
		})
		r.must(os.RemoveAll(memberFolder(m)))
		harness.Set(m, "--initial-cluster", r.initialCluster(m))
		harness.Set(m, "--initial-cluster-state", "existing")
		m.Start()
		if learner {
			r.insistOn("promote", r.idAt(m))
		}
		m.WaitReady()
		r.welcome(m)
	})
}

// change repeats a change of the members until it succeeds, or until the error done says that it has been made. etcd's
// API refuses changes while other members have not been connected for some seconds.
func (r *runbooks) change(what string, done error, attempt func(ctx context.Context) error) {
	r.t.Helper()
	waittest.Eventually(r.t, what, func() string {
		ctx, cancel := context.WithTimeout(context.Background(), callPatience)
		defer cancel()
		if err := attempt(ctx); err != nil && !errors.Is(err, done) {
			return err.Error()
		}
		return ""
	})
}

// initialCluster returns the value of --initial-cluster for a new member, as "etcdctl member add" prints it.
func (r *runbooks) initialCluster(added *harness.Member) string {
	r.t.Helper()
	var all []string
	for _, one := range r.list() {
		name := one.Name
		if one.PeerURLs[0] == "http://"+added.Peer {
			name = added.Name
		}
		all = append(all, name+"="+one.PeerURLs[0])
	}
	return strings.Join(all, ",")
}

// moveAwayAndBack moves the data of a member to another folder, and starts it without them. It must not become a new
// member. Then it gets its data back.
func (r *runbooks) moveAwayAndBack() {
	m := r.any()
	r.step("start "+m.Name+" while its folder member is in another place, and then with it", func() {
		m.Terminate()
		aside := m.DataDir + ".aside"
		r.must(os.Rename(memberFolder(m), aside))
		harness.Set(m, "--initial-cluster", r.initialCluster(m)) // It has an effect again, and members may have moved.
		seen := len(harness.Log(m))
		m.Start()
		waittest.Eventually(r.t, m.Name+" says what to do", func() string {
			if !strings.Contains(harness.Log(m)[seen:], "the cluster has this member with another data directory") {
				return "it says nothing"
			}
			return ""
		})
		m.Terminate()
		r.must(os.RemoveAll(memberFolder(m)))
		r.must(os.Rename(aside, memberFolder(m)))
		m.Start()
		m.WaitReady()
	})
}

// goOnWithCopy copies the folder member to a new data directory, which the member has from then on.
func (r *runbooks) goOnWithCopy() {
	m := r.any()
	r.restart(m, " in a new data directory with a copy of its folder member", func() {
		from := memberFolder(m)
		m.DataDir = fmt.Sprintf("%s-%d", m.DataDir, r.random.Uint32())
		r.must(harness.CopyData(memberFolder(m), from))
		harness.Set(m, "--data-dir", m.DataDir)
	})
}

// restoreMember saves a snapshot as etcdctl does, restores it with etcdutl, and puts the restored folder member in the
// place of that of another server.
func (r *runbooks) restoreMember() {
	r.step("save a snapshot and put the restored folder member into another server", func() {
		from := dialFrom(r.t, r.any()) // A snapshot shows the member that was asked.
		defer from.Close()
		kept := r.read(from, 0, plainPrefix)
		dir := r.t.TempDir()
		snapshot, restored := filepath.Join(dir, "snapshot.db"), filepath.Join(dir, "restored")
		r.saveSnapshot(from, snapshot)

		other := harness.NewCluster(r.t, tools, 1)
		m := other.Members[0]
		harness.UseEtcdCommand(m)
		other.Start()
		other.Terminate()
		args := append(append([]string{"snapshot", "restore", snapshot}, harness.Identity(m)...), "--data-dir", restored)
		if out, err := exec.Command(r.etcdutl, args...).CombinedOutput(); err != nil {
			r.t.Fatalf("etcdutl snapshot restore: %v\n%s", err, out)
		}
		r.must(os.RemoveAll(memberFolder(m)))
		r.must(os.Rename(filepath.Join(restored, "member"), memberFolder(m)))
		r.wantRestored(other, kept)
	})
}

// saveSnapshot does what "etcdctl snapshot save" does.
func (r *runbooks) saveSnapshot(from *clientv3.Client, name string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	stream, err := from.Snapshot(ctx)
	r.must(err)
	defer stream.Close()
	file, err := os.Create(name)
	r.must(err)
	defer file.Close()
	_, err = io.Copy(file, stream)
	r.must(err)
}
