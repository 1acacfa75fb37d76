package server

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// A founder begins without the missing ones if the operator says so, or if another founder has begun. Neither counts
// after a cluster with data has answered.
func TestLeaveOutMissing(t *testing.T) {
	const own, other = 10, 20
	missing := joinAnswer{from: "n1", err: errors.New("connection refused")}
	begun := func(cluster uint64, text string) joinAnswer {
		return joinAnswer{from: "n2", JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: cluster, Member: 2, Text: text}}
	}
	known := joinAnswer{from: "n2", JoinResponse: transport.JoinResponse{Status: transport.JoinTaken, Cluster: own, Member: 3}}
	silent := joinAnswer{from: "n1", err: transport.ErrSilent}
	for _, c := range []struct {
		name       string
		bootstraps bool
		heard      [][]joinAnswer
		founds     bool
	}{
		{"nobody has decided", false, [][]joinAnswer{{missing, begun(own, "")}}, false},
		{"the operator has", true, [][]joinAnswer{{missing, begun(own, "")}}, true},
		{"another founder has", false, [][]joinAnswer{{missing, begun(own, begunText)}}, true},
		{"a founder of another cluster has", false, [][]joinAnswer{{missing, begun(other, begunText)}}, false},
		{"the operator did not know of the data", true, [][]joinAnswer{{missing, known}, {missing, missing}}, false},
		{"somebody reads its data", true, [][]joinAnswer{{silent, begun(own, "")}}, false},
	} {
		for _, autoJoin := range []string{"false", "true"} {
			n := joiner{cfg: load(t, "name=n3", "auto-join="+autoJoin), founding: cluster.Founding{ClusterID: own}, directoryID: 3, ignoresMissing: c.bootstraps}
			var next joinDecision
			for _, all := range c.heard {
				next = n.decide(all)
			}
			if founds := next.member == 0 && next.waitsFor == ""; founds != c.founds {
				t.Errorf("%s, auto-join %s: it founds: %v, and waits: %q", c.name, autoJoin, founds, next.waitsFor)
			}
		}
	}
}

// Two founders of three wait for the third one. Meanwhile they answer health checks. They begin when the operator runs
// okapi bootstrap for one of them. The third one joins later.
func TestBootstrap(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var members []*seeker
		var list, zooKeeper, probes []string
		for _, name := range []string{"n1", "n2", "n3"} {
			s := seek(t, name, "127.0.0.1")
			zooKeeper = append(zooKeeper, freeAddress(t))
			probes = append(probes, freeAddress(t))
			s.flags = append(s.flags, "listen-zookeeper="+zooKeeper[len(zooKeeper)-1], "listen-metrics-urls=http://"+probes[len(probes)-1])
			members, list = append(members, s), append(list, name+"=http://"+s.peer)
		}
		all := "initial-cluster=" + strings.Join(list, ",")
		for i, s := range members[:2] {
			s.start(t, all, "initial-cluster-wait=1h")
			s.log.wait(t, "missing=")
			if got := ask(t, zooKeeper[i], "ruok"); got != "imok" {
				t.Errorf("member %d answers %q to a health check", i+1, got)
			}
			for path, want := range map[string]string{"/livez": " 200 ", "/readyz": " 503 "} {
				if got := ask(t, probes[i], "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n"); !strings.Contains(got, want) {
					t.Errorf("member %d answers %q to %s", i+1, got, path)
				}
			}
		}
		members[0].log.wait(t, "missing=n3")
		dir := strings.TrimPrefix(members[0].flags[1], "data-dir=")
		if err := Bootstrap(t.TempDir(), new(bytes.Buffer)); err == nil || !strings.Contains(err.Error(), "no member waits") {
			t.Errorf("in an empty folder: %v", err)
		}
		var out bytes.Buffer
		if err := Bootstrap(dir, &out); err != nil || !strings.Contains(out.String(), "without waiting for n3") {
			t.Fatalf("it prints %q, %v", out.String(), err)
		}
		await(t, members[0].ready)
		await(t, members[1].ready)
		// Without it, etcd's users and "okapi put" are refused.
		waittest.Until(t, "the feature level is raised", func() bool {
			return statusAt(t, members[0].client).Cluster.Level >= command.LevelClickHouse
		})
		for _, name := range []string{missingFile, bootstrapFile} {
			if exists(filepath.Join(dir, name)) {
				t.Errorf("%s is left: a later loss of the data could count it again", name)
			}
		}
		// The third member has agreed on an earlier founding, and has never begun. The others have lost that founding.
		d, founding := foundingOf(t, members[2], all)
		self := cluster.FounderDirectory{Member: founding.Self.ID, Directory: 3}
		earlier := cluster.Acceptor{Derived: founding.ClusterID, Self: self, Value: cluster.FoundingValue{Cluster: 4, Founders: []cluster.FounderDirectory{self}}, Agreed: true}
		if err := d.SaveAcceptor(earlier); err != nil {
			t.Fatal(err)
		}
		members[2].start(t, all)
		await(t, members[2].ready)
		if got := membersAt(t, members[2].client); len(got) != 3 {
			t.Errorf("the members are %q", got)
		}
	})
}

// foundingOf returns the data directory of a member, and the cluster that its flags found.
func foundingOf(t *testing.T, s *seeker, more string) (cluster.Directory, cluster.Founding) {
	cfg := load(t, append(slices.Clone(s.flags), more)...)
	founding, err := cluster.DeriveFounding(foundingFlags(cfg))
	if err != nil {
		t.Fatal(err)
	}
	return cluster.Directory{FS: vfs.OS(), Path: cfg.DataDir}, founding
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
		all := []joinAnswer{{from: "n1", JoinResponse: transport.JoinResponse{Status: transport.JoinUnsure, Cluster: id}}, {from: "n2", err: errors.New("connection refused")}}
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
			next := joinDecision{unanswered: errNoData}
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
	m := &member{cfg: load(t, "name=n1", "initial-advertise-peer-urls=http://127.0.0.1:1", "initial-cluster=n1=http://127.0.0.1:1,n2=http://127.0.0.1:2,n3=http://127.0.0.1:3")}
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
