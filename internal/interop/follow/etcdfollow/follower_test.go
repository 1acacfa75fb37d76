package etcdfollow

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

func TestIdleFollowerListsNoLeases(t *testing.T) {
	m := followtest.NewMember()
	f := New(Options{Member: m, Records: follow.NewRecords(m, command.SourceEtcd, 1, follow.Flags{})})
	poll := func() {
		if err := f.runConnection(t.Context(), t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	want := testing.AllocsPerRun(100, poll)
	for id := range int64(1000) {
		m.Must(&command.LeaseGrant{ID: id + 1, TTL: 60})
	}
	if got := testing.AllocsPerRun(100, poll); got > want {
		t.Errorf("a poll makes %v allocations, want %v as without leases", got, want)
	}
}

// TestResumeEndsOneThing: a trial, a rollback that waits, and a verdict take a resume each.
func TestResumeEndsOneThing(t *testing.T) {
	records := follow.NewRecords(followtest.NewMember(), command.SourceEtcd, 1, follow.Flags{Servers: []string{"etcd1:2379"}})
	err := records.Set(t.Context(), func(r *follow.Record) {
		r.Flags, r.Rejected = map[uint64]follow.Flags{99: {ReadOnly: true}}, "a verdict"
		r.Cutover = follow.Attempt{Action: follow.Undo, Unsettled: "no answer"}
	})
	if err != nil {
		t.Fatal(err)
	}
	f := New(Options{Records: records})
	for i, want := range []string{"trial", "the rollback", "a verdict"} {
		cleared, err := f.Resume(t.Context())
		r := records.Load()
		if err != nil || len(cleared) != 1 || !strings.Contains(cleared[0], want) || r.Cutover.GivenUp != (i > 0) || (r.Rejected == "") != (i > 1) {
			t.Errorf("resume %d returns %q, %v, and the record is %+v; want %q", i+1, cleared, err, r, want)
		}
	}
}

// TestResumeChecksReplacedEtcd: the status does not outlast its verdict.
func TestResumeChecksReplacedEtcd(t *testing.T) {
	e := &playedEtcd{keys: written("a1", "a2"), alarms: []*pb.AlarmMember{{Alarm: pb.AlarmType_CORRUPT}}}
	m, servers := followtest.NewMember(), []string{e.serve(t)}
	m.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: servers, Cluster: 77})
	m.Must(&command.ReplayKeys{Revision: 1, Term: 1})
	m.Must(&command.FollowEtcd{Phase: command.NotFollowing, Term: 1})
	f := New(Options{Member: m, Records: follow.NewRecords(m, command.SourceEtcd, 1, follow.Flags{}), Log: slog.New(slog.DiscardHandler)})
	err := f.checkReplaced(t.Context())
	if err == nil || err.Error() != errEtcdRunsAgain.Error() {
		t.Fatalf("got %v, want %v", err, errEtcdRunsAgain)
	}
	f.report(err)
	e.keys.Lock()
	e.keys.Machine = written().Machine
	e.keys.Unlock()
	_, err = f.Resume(t.Context())
	if err := errors.Join(err, f.checkReplaced(t.Context())); err != nil || f.Status() != (Status{}) {
		t.Errorf("after resume: %+v, %v; want an empty status", f.Status(), err)
	}
}
