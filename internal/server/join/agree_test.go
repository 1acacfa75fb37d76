package join

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// agreeing returns a member that founds the cluster with the derived id 9 as member 3, in directory 5.
func agreeing(t *testing.T) *joiner {
	t.Helper()
	j := &joiner{founding: cluster.Founding{ClusterID: 9, Self: state.Member{ID: 3}}, founder: newFounder(cluster.Directory{FS: vfs.NewMem(1), Path: "/data"}, slog.New(slog.DiscardHandler))}
	if err := j.founder.load(9, 3, 5); err != nil {
		t.Fatal(err)
	}
	return j
}

// TestOutdatedResult: an agreed result is not used if another member has data that contradict it.
func TestOutdatedResult(t *testing.T) {
	const agreed = 50
	j := agreeing(t)
	j.founder.setResult(cluster.FoundingValue{Cluster: agreed})
	says := func(status transport.JoinStatus, cluster, member uint64) Answer {
		return Answer{JoinResponse: transport.JoinResponse{Status: status, Cluster: cluster, Member: member}}
	}
	gone := says(transport.JoinUnknown, agreed, 0)
	gone.Err = errors.New("connection refused")
	for _, c := range []struct {
		name   string
		answer Answer
		want   bool
	}{
		{"no answer", gone, false}, {"no cluster", says(transport.JoinUnknown, noID, 0), false}, {"another founder", says(transport.JoinFounding, 9, 1), false},
		{"it is expected", says(transport.JoinExpected, agreed, 3), false}, {"it is expected elsewhere", says(transport.JoinExpected, 51, 3), true}, {"it has a new id", says(transport.JoinExpected, agreed, 4), true},
		{"it is known", says(transport.JoinTaken, agreed, 3), false}, {"it is known elsewhere", says(transport.JoinTaken, 51, 3), true},
		{"the cluster does not serve", says(transport.JoinUnsure, agreed, 0), false}, {"another one does not serve", says(transport.JoinUnsure, 51, 0), true}, {"it was removed", says(transport.JoinUnknown, agreed, 0), true},
	} {
		if got := j.isOutdated([]Answer{says(transport.JoinFounding, 9, 1), c.answer}); got != c.want {
			t.Errorf("%s: outdated is %v, want %v", c.name, got, c.want)
		}
	}
}

// TestPromisesAreKept: a founder goes on with its promises after a restart, but only in the same founding and as the
// same member.
func TestPromisesAreKept(t *testing.T) {
	d := cluster.Directory{FS: vfs.NewMem(1), Path: "/data"}
	if err := vfs.MakeFolder(d.FS, d.Path); err != nil {
		t.Fatal(err)
	}
	kept := cluster.Acceptor{Derived: 9, Self: cluster.FounderDirectory{Member: 1, Directory: 5}, Promised: cluster.Ballot{Round: 3, Member: 1}}
	if err := d.SaveAcceptor(kept); err != nil {
		t.Fatal(err)
	}
	f := newFounder(d, slog.New(slog.DiscardHandler))
	for i, c := range []struct{ derived, member, directory uint64 }{{9, 1, 6}, {9, 2, 7}, {8, 2, 8}, {8, 2, 9}, {9, 1, 10}} {
		if err := f.load(c.derived, c.member, c.directory); err != nil {
			t.Fatal(err)
		}
		want := cluster.Acceptor{Derived: c.derived, Self: cluster.FounderDirectory{Member: c.member, Directory: c.directory}}
		switch i {
		case 0, 4:
			want = kept
		case 3: // It was loaded already.
			want.Self.Directory = 8
		}
		if diff := cmp.Diff(want, f.current()); diff != "" {
			t.Errorf("founding %d as member %d (-want +got):\n%s", c.derived, c.member, diff)
		}
	}
}

// TestAddedMemberGoesOn: a member without data that waits for its cluster goes on as soon as a member of the cluster
// dials it. Further attempts under the same id do not wake it.
func TestAddedMemberGoesOn(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	j := agreeing(t)
	j.cfg.ListenPeerURLs = []string{"http://" + address}
	stopAnswers, err := j.serveQuestions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer stopAnswers()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	other := transport.New(transport.Options{
		Identity: transport.Identity{ClusterID: 50, MemberID: 1}, Listener: listener, Peers: map[uint64][]string{7: {address}},
		Handler: servertest.SilentHandler{}, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, stop := context.WithCancel(t.Context())
	var running errgroup.Group
	running.Go(func() error { return other.Run(ctx) })
	j.pauseOrLearn(t.Context(), time.Hour)
	stop()
	_ = running.Wait()
	for _, c := range []struct {
		member uint64
		wakes  int
	}{{7, 0}, {8, 1}} {
		if j.founder.expected(c.member); len(j.founder.learned) != c.wakes {
			t.Errorf("dialed as member %d, it is woken %d times, want %d", c.member, len(j.founder.learned), c.wakes)
		}
	}
}

// TestFounderStatus: other founders hear whether this one has accepted the random id of a cluster.
func TestFounderStatus(t *testing.T) {
	f := newFounder(cluster.Directory{FS: vfs.NewMem(1), Path: "/data"}, slog.New(slog.DiscardHandler))
	if got := f.status(); got != transport.JoinFounding {
		t.Errorf("before it accepts an id: status %d", got)
	}
	f.state.Accepted = cluster.Ballot{Round: 3, Member: 1}
	if got := f.status(); got != transport.JoinFoundingAccepted {
		t.Errorf("after it has accepted an id: status %d", got)
	}
}

// TestFoundWithoutAgreement: a member that is alone draws the id of its cluster. If another founder has the derived id,
// of an older release, that id counts.
func TestFoundWithoutAgreement(t *testing.T) {
	alone := agreeing(t)
	if done, err := alone.found(t.Context(), nil, nil); !done || err != nil {
		t.Fatal(done, err)
	}
	got := alone.founder.current()
	want := cluster.Acceptor{Derived: 9, Self: cluster.FounderDirectory{Member: 3, Directory: 5}, Value: cluster.FoundingValue{Cluster: got.Value.Cluster, Founders: []cluster.FounderDirectory{{Member: 3, Directory: 5}}}, Agreed: true}
	if diff := cmp.Diff(want, got); diff != "" || got.Value.Cluster == 9 {
		t.Errorf("alone (-want +got):\n%s", diff)
	}
	clusterID, memberID, err := alone.beginFounding()
	if clusterID != got.Value.Cluster || memberID != 3 || err != nil || !alone.founds || !cmp.Equal(alone.result, got) {
		t.Errorf("it begins as member %d of %d, with %+v", memberID, clusterID, alone.result)
	}
	older := agreeing(t)
	others := load(t, "name=n3", "initial-cluster=n3=http://127.0.0.1:2380,n1=http://127.0.0.1:1").InitialCluster[1:]
	if done, err := older.found(t.Context(), others, []Answer{{JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: 9, Member: 1}}}); !done || err != nil {
		t.Fatal(done, err)
	}
	if got := older.founder.current(); !got.Agreed || !cmp.Equal(got.Value, cluster.FoundingValue{Cluster: 9}) {
		t.Errorf("with an older release, the result is %+v", got)
	}
}

// TestJoinedClusterIsRecorded: a member that joins takes over how the cluster was founded. An older release cannot say
// that.
func TestJoinedClusterIsRecorded(t *testing.T) {
	founded := cluster.Acceptor{Derived: 9, Self: cluster.FounderDirectory{Member: 1, Directory: 1}, Value: cluster.FoundingValue{Cluster: 50, Founders: []cluster.FounderDirectory{{Member: 1, Directory: 1}}}, Agreed: true}
	other := founded
	other.Value.Cluster = 51
	answers := func(a cluster.Acceptor) []Answer {
		return []Answer{{Err: errors.New("gone")}, {JoinResponse: transport.JoinResponse{Founding: a.Encode()}}}
	}
	for name, c := range map[string]struct {
		all  []Answer
		want cluster.Acceptor
	}{
		"founded by agreement": {answers(founded), cluster.Acceptor{Derived: 9, Value: founded.Value, Agreed: true}},
		"another cluster":      {answers(other), cluster.Acceptor{Derived: 50, Value: cluster.FoundingValue{Cluster: 50}, Agreed: true}},
		"an older release":     {nil, cluster.Acceptor{Derived: 50, Value: cluster.FoundingValue{Cluster: 50}, Agreed: true}},
	} {
		j := agreeing(t)
		clusterID, memberID, err := j.joinCluster(c.all, &decision{cluster: 50, member: 7})
		if diff := cmp.Diff(c.want, j.result); diff != "" || clusterID != 50 || memberID != 7 || err != nil {
			t.Errorf("%s: member %d of %d, %v, with (-want +got):\n%s", name, memberID, clusterID, err, diff)
		}
	}
	// A founder with two addresses counts once, and one with other flags does not count.
	founded.Derived = 8
	same := cluster.Acceptor{Derived: 9, Self: cluster.FounderDirectory{Member: 1, Directory: 1}}
	if got := agreeing(t).acceptors(append(answers(same), append(answers(same), answers(founded)...)...)); !cmp.Equal(got, []cluster.Acceptor{same}) {
		t.Errorf("the founders are %+v", got)
	}
}
