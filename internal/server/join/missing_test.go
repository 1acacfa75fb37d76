package join

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A founder begins without the missing ones if the operator says so, or if another founder has begun. Neither counts
// after a cluster with data has answered.
func TestLeaveOutMissing(t *testing.T) {
	const own, other = 10, 20
	missing := Answer{From: "n1", Err: errors.New("connection refused")}
	begun := func(cluster uint64, text string) Answer {
		return Answer{From: "n2", JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: cluster, Member: 2, Text: text}}
	}
	known := Answer{From: "n2", JoinResponse: transport.JoinResponse{Status: transport.JoinTaken, Cluster: own, Member: 3}}
	silent := Answer{From: "n1", Err: transport.ErrSilent}
	for _, c := range []struct {
		name       string
		bootstraps bool
		heard      [][]Answer
		founds     bool
	}{
		{"nobody has decided", false, [][]Answer{{missing, begun(own, "")}}, false},
		{"the operator has", true, [][]Answer{{missing, begun(own, "")}}, true},
		{"another founder has", false, [][]Answer{{missing, begun(own, BegunText)}}, true},
		{"a founder of another cluster has", false, [][]Answer{{missing, begun(other, BegunText)}}, false},
		{"the operator did not know of the data", true, [][]Answer{{missing, known}, {missing, missing}}, false},
		{"somebody reads its data", true, [][]Answer{{silent, begun(own, "")}}, false},
	} {
		for _, autoJoin := range []string{"false", "true"} {
			n := joiner{cfg: load(t, "name=n3", "auto-join="+autoJoin), founding: cluster.Founding{ClusterID: own}, directoryID: 3, ignoresMissing: c.bootstraps}
			var next decision
			for _, all := range c.heard {
				next = n.decide(all)
			}
			if founds := next.member == 0 && next.waitsFor == ""; founds != c.founds {
				t.Errorf("%s, auto-join %s: it founds: %v, and waits: %q", c.name, autoJoin, founds, next.waitsFor)
			}
		}
	}
}

// A majority of new voters waits for the others for a limited time. The time starts again when a founder appears or
// disappears.
func TestWaitForMissing(t *testing.T) {
	var founding cluster.Founding
	for _, name := range []string{"n1", "n2", "n3", "observer"} {
		role := command.Voter
		if name == "observer" {
			role = command.Observer
		}
		founding.Members = append(founding.Members, state.Member{Name: name, Role: role})
	}
	type look struct {
		after   time.Duration // since the start
		missing string
		over    bool
	}
	for name, looks := range map[string][]look{
		"one missing":                {{0, "n3", false}, {9 * time.Second, "n3", false}, {10 * time.Second, "n3", true}},
		"no majority":                {{0, "n2,n3", false}, {time.Hour, "n2,n3", false}},
		"a majority only later":      {{0, "n2,n3", false}, {time.Hour, "n3", false}, {time.Hour + 10*time.Second, "n3", true}},
		"one that comes and goes":    {{0, "n3", false}, {9 * time.Second, "n2", false}, {11 * time.Second, "n3", false}, {20 * time.Second, "n3", false}},
		"observers are no majority":  {{0, "n3,observer", false}, {10 * time.Second, "n3,observer", true}},
		"a majority of members only": {{0, "n1,n2", false}, {time.Hour, "n1,n2", false}},
	} {
		for _, autoJoin := range []string{"false", "true"} {
			n := joiner{cfg: load(t, "name=n1", "initial-cluster-wait=10s", "auto-join="+autoJoin), founding: founding}
			begin := time.Now()
			for _, l := range looks {
				if got, want := n.waitedEnough(nil, strings.Split(l.missing, ","), begin.Add(l.after)), l.over && autoJoin == "false"; got != want {
					t.Errorf("%s, auto-join %s: after %v the wait is over: %v", name, autoJoin, l.after, got)
				}
			}
		}
	}
}

// The data of earlier releases have the id of the flags. If one member has such data, the missing one may have later
// data of the same cluster. A founder that begins without these would mix with both.
func TestMissingMayHaveLaterData(t *testing.T) {
	const own, drawn = 10, 20
	for id, over := range map[uint64]bool{own: false, drawn: true} {
		n := joiner{cfg: load(t, "name=n3"), founding: cluster.Founding{ClusterID: own, Members: []state.Member{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}}}
		all := []Answer{{From: "n1", JoinResponse: transport.JoinResponse{Status: transport.JoinUnsure, Cluster: id}}, {From: "n2", Err: errors.New("connection refused")}}
		now := time.Now()
		n.waitedEnough(all, []string{"n2"}, now)
		if got := n.waitedEnough(all, []string{"n2"}, now.Add(time.Hour)); got != over {
			t.Errorf("n1 has data of cluster %d, and after an hour the wait is over: %v", id, got)
		}
	}
}

// The log of a member that waits for others says how the wait ends: by the command, by itself, or only with a majority.
func TestWhatMissingMembersMean(t *testing.T) {
	const atOnce, later, majority = "run the command", "as long as waits_for says", "as soon as a majority has started"
	for _, restored := range []bool{false, true} {
		for _, tt := range []struct {
			missing []string
			flag    string
			want    []string
			not     []string
		}{
			{[]string{"n3"}, "auto-join=false", []string{atOnce, later}, []string{majority}},
			{[]string{"n2", "n3"}, "auto-join=false", []string{atOnce, majority}, []string{later}},
			{[]string{"n3"}, "auto-join=true", []string{atOnce}, []string{later, majority}},
			{nil, "auto-join=false", nil, []string{atOnce, later, majority}},
		} {
			n := joiner{cfg: load(t, "name=n1", tt.flag), restored: restored, founding: cluster.Founding{Members: []state.Member{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}}}
			next := decision{unanswered: errNoData}
			n.explainMissing(&next, nil, tt.missing)
			for _, text := range tt.want {
				if !strings.Contains(next.waitsFor, text) {
					t.Errorf("%q missing, %s, restored %v: %q lacks %q", tt.missing, tt.flag, restored, next.waitsFor, text)
				}
			}
			for _, text := range tt.not {
				if strings.Contains(next.waitsFor, text) {
					t.Errorf("%q missing, %s, restored %v: %q has %q", tt.missing, tt.flag, restored, next.waitsFor, text)
				}
			}
		}
	}
}

// The data of an etcd may lack the names of its members. Then the log has the names from the flags, unless another
// member has the name.
func TestListedName(t *testing.T) {
	m := &Options{Config: load(t, "name=n1", "initial-advertise-peer-urls=http://127.0.0.1:1", "initial-cluster=n1=http://127.0.0.1:1,n2=http://127.0.0.1:2,n3=http://127.0.0.1:3")}
	all := []state.Member{{Name: "n3", PeerURLs: []string{"http://127.0.0.1:1"}}, {PeerURLs: []string{"http://127.0.0.1:2"}}, {PeerURLs: []string{"http://127.0.0.1:3"}}, {PeerURLs: []string{"http://127.0.0.1:4"}}}
	for i, want := range []string{"n1", "n2", "", ""} {
		if got := m.listedName(&all[i], all); got != want {
			t.Errorf("member %d is %q, want %q", i, got, want)
		}
	}
}

// A member whose volume is mounted while it waits starts again with the data there.
func TestDataAppear(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if dataAppeared(cluster.Directory{FS: vfs.OS(), Path: dir}) {
		t.Error("there is no folder, and it has data")
	}
	a := missingFounders{names: "n1"}
	if err := a.update(dir, []string{"n2"}); err != nil || dataAppeared(cluster.Directory{FS: vfs.OS(), Path: dir}) {
		t.Errorf("its own note counts as data, %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, cluster.IdentityFile), nil, 0o600); err != nil || !dataAppeared(cluster.Directory{FS: vfs.OS(), Path: dir}) {
		t.Errorf("an identity is no data, %v", err)
	}
}
