package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// What a member without data does depends on who has data.
func TestJoinDecision(t *testing.T) {
	const own, other, self = 10, 20, 3
	says := func(status transport.JoinStatus, cluster, member uint64) joinAnswer {
		return joinAnswer{address: "http://n1:2380", JoinResponse: transport.JoinResponse{Status: status, Cluster: cluster, Member: member, Text: "n3"}}
	}
	silent, empty := joinAnswer{from: "n2", err: errors.New("connection refused")}, says(transport.JoinFounding, own, 0)
	for _, c := range []struct {
		name            string
		heard           []joinAnswer
		cluster, member uint64
		waits           string
	}{
		{"nobody has data", []joinAnswer{empty, empty}, 0, 0, ""},
		{"one that is missing may have data", []joinAnswer{silent, empty}, 0, 0, "missing n2 command okapi bootstrap"},
		{"a cluster with the same founders does not serve yet", []joinAnswer{says(transport.JoinUnsure, own, 0), empty}, 0, 0, ""},
		{"a founder comes late", []joinAnswer{says(transport.JoinExpected, own, self)}, own, self, ""},
		{"it was added", []joinAnswer{silent, says(transport.JoinExpected, other, 7)}, other, 7, ""},
		{"one member has yet to learn that it was added", []joinAnswer{says(transport.JoinUnknown, other, 0), says(transport.JoinExpected, other, 7)}, other, 7, ""},
		{"it was not added", []joinAnswer{empty, says(transport.JoinUnknown, other, 0)}, 0, 0, "member add n3 --peer-urls http://n3:2380"},
		{"it was removed", []joinAnswer{says(transport.JoinUnknown, own, 0)}, 0, 0, "member add n3"},
		{"it has lost its data, as one member remembers", []joinAnswer{says(transport.JoinExpected, own, self), says(transport.JoinTaken, own, self)}, 0, 0, "member replace n3 n3 --peer-urls http://n3:2380"},
		{"it takes the place of a lost one", []joinAnswer{says(transport.JoinTaken, own, self), says(transport.JoinExpected, own, 7)}, own, 7, ""},
		{"another cluster does not serve", []joinAnswer{says(transport.JoinUnsure, other, 0)}, 0, 0, "does not serve"},
	} {
		n := joiner{
			cfg:      load(t, "name=n3", "initial-advertise-peer-urls=http://n3:2380", "initial-cluster=n3=http://n3:2380,n1=http://n1:2380"),
			founding: cluster.Founding{ClusterID: own, Self: state.Member{ID: self}},
		}
		got := n.decide(c.heard)
		said := got.waitsFor
		for _, d := range got.details {
			said += " " + d.(string)
		}
		if got.cluster != c.cluster || got.member != c.member || !strings.Contains(said, c.waits) || (got.waitsFor == "") != (c.waits == "") {
			t.Errorf("%s: cluster %d, member %d, it waits: %q; want %d, %d, %q", c.name, got.cluster, got.member, said, c.cluster, c.member, c.waits)
		}
	}
}

// A member that has had an answer from a cluster with data founds no cluster while the members of that cluster restart.
func TestHeardOfData(t *testing.T) {
	n := joiner{cfg: load(t, "name=n3", "initial-advertise-peer-urls=http://n3:2380", "initial-cluster=n3=http://n3:2380,n1=http://n1:2380")}
	silent := []joinAnswer{{from: "n1", err: errors.New("connection refused")}}
	if first := n.decide(silent); !strings.Contains(first.waitsFor, "as soon as all members") {
		t.Fatalf("the other member is missing, and it waits: %q", first.waitsFor)
	}
	for _, status := range []transport.JoinStatus{transport.JoinTaken, transport.JoinUnknown} {
		n.sawData = false
		n.decide([]joinAnswer{{address: "http://n1:2380", JoinResponse: transport.JoinResponse{Status: status, Cluster: 10, Member: 3, Text: "n3"}}})
		for range 2 {
			if next := n.decide(silent); !strings.Contains(next.waitsFor, "start its members again") {
				t.Errorf("status %d, then silence: it waits %q", status, next.waitsFor)
			}
		}
	}
	if joins := n.decide([]joinAnswer{{address: "http://n1:2380", JoinResponse: transport.JoinResponse{Cluster: 10, Member: 7}}}); joins.member != 7 {
		t.Errorf("it was added and is %d, want 7", joins.member)
	}
	n.sawData = false
	if next := n.decide([]joinAnswer{{err: fmt.Errorf("ask: %w", transport.ErrSilent)}}); !strings.Contains(next.waitsFor, "perhaps because it still reads its data") {
		t.Errorf("somebody takes connections and is silent: it waits %q", next.waitsFor)
	}
	if next := n.decide(silent); !strings.Contains(next.waitsFor, "as soon as all members") {
		t.Errorf("the silent one has gone, and it waits: %q", next.waitsFor)
	}
	n.sawData, n.cfg.InitialClusterState = false, config.StateExisting
	if next := n.decide(silent); !strings.Contains(next.waitsFor, "--initial-cluster-state new") {
		t.Errorf("it is to join others, and nobody answers: it waits %q", next.waitsFor)
	}
}

// With --auto-join, a member founds a cluster only when all others have answered that they have no data. A member that
// does not answer may have data.
func TestJoinDecisionWithAutoJoin(t *testing.T) {
	n := joiner{cfg: load(t, "name=n3", "auto-join=true", "initial-advertise-peer-urls=http://n3:2380", "initial-cluster=n3=http://n3:2380,n1=http://n1:2380,n2=http://n2:2380")}
	empty, silent := joinAnswer{JoinResponse: transport.JoinResponse{Status: transport.JoinFounding}}, joinAnswer{address: "http://n1:2380", from: "n1", err: errors.New("no route to host")}
	if next := n.decide([]joinAnswer{empty, silent}); !strings.Contains(next.waitsFor, "as soon as all members of --initial-cluster have started and none of them has data") {
		t.Errorf("one is silent, and it waits: %q", next.waitsFor)
	}
	other := joinAnswer{JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: 10}}
	if next := n.decide([]joinAnswer{empty, other}); next.waitsFor == "" {
		t.Error("one would found another cluster, and it does not wait")
	}
	if next := n.decide([]joinAnswer{empty, empty}); next.waitsFor != "" {
		t.Errorf("none has data, and it waits: %q", next.waitsFor)
	}
}

// Members with --auto-join add other members that ask, and request a vote when they have joined. A member that is to be
// an observer gets none.
func TestAutoJoin(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		first, peer := freeAddress(t), "http://"+freeAddress(t)
		flags := []string{"auto-join=true", "name=n1", "data-dir=" + t.TempDir(), "listen-client-urls=http://" + first, "listen-zookeeper=", "listen-peer-urls=" + peer}
		runMember(t, first, flags, func(conn *grpc.ClientConn) {
			for _, name := range []string{"n2", "n3"} {
				address := freeAddress(t)
				flags := []string{
					"auto-join=true", "name=" + name, "data-dir=" + t.TempDir(), "listen-client-urls=http://" + address, "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t), "initial-cluster=n1=" + peer,
				}
				role := state.Member{Role: command.Voter}
				if name == "n3" {
					role.Role, flags[6] = command.Observer, "initial-cluster=n1="+peer+",n3="+strings.TrimPrefix(flags[5], "listen-peer-urls=")
					flags = append(flags, "initial-observers=n3")
				}
				ctx, stop := context.WithCancel(t.Context())
				ended, log := make(chan error, 1), new(lines)
				cfg := load(t, flags...)
				go func() {
					ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), make(greeting, 1))
				}()
				log.wait(t, "this member has caught up and is a full member now\" role="+role.Role.String())
				if name == "n2" { // Of two voters, both must stay.
					defer func() { stop(); <-ended }()
					continue
				}
				stop()
				if err := <-ended; err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	})
}

// zooServers are the servers of a ZooKeeper ensemble, each with its own zoo.cfg.
type zooServers struct {
	t         *testing.T
	addresses []string // for other members
	clients   []string // for etcd clients
	dirs      []string
	parts     sync.WaitGroup
}

func newZooServers(t *testing.T, servers int) *zooServers {
	e := &zooServers{t: t}
	for range servers {
		e.addresses, e.clients, e.dirs = append(e.addresses, freeAddress(t)), append(e.clients, freeAddress(t)), append(e.dirs, t.TempDir())
	}
	return e
}

// run starts a server with the lines of the first servers. Its own line has 0.0.0.0.
func (e *zooServers) run(number, servers int) (log *lines, ready greeting, stop func()) {
	dir := e.dirs[number-1]
	text := fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%s\n", dir, strings.TrimPrefix(freeAddress(e.t), "127.0.0.1:"))
	for i, address := range e.addresses[:servers] {
		if i+1 == number {
			address = strings.Replace(address, "127.0.0.1", "0.0.0.0", 1)
		}
		text += fmt.Sprintf("server.%d=%s:1\n", i+1, address)
	}
	for name, content := range map[string]string{"/zoo.cfg": text, "/myid": fmt.Sprint(number)} {
		if err := os.WriteFile(dir+name, []byte(content), 0o600); err != nil {
			e.t.Fatal(err)
		}
	}
	cfg, err := config.LoadZooKeeper(dir+"/zoo.cfg", []string{"OKAPI_ELECTION_TIMEOUT=500", "OKAPI_HEARTBEAT_INTERVAL=50", "OKAPI_LISTEN_CLIENT_URLS=http://" + e.clients[number-1]}, os.ReadFile)
	if err != nil {
		e.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(e.t.Context())
	log, ready = new(lines), make(greeting, 1)
	ended := make(chan struct{})
	e.parts.Go(func() {
		defer close(ended)
		if err := RunOn(ctx, networkOf(e.t), cfg, slog.New(slog.NewTextHandler(log, nil)), ready); errors.Is(err, replica.ErrRemoved) {
			fmt.Fprintln(log, err)
		} else if err != nil && ctx.Err() == nil {
			e.t.Errorf("server %d: %v", number, err)
		}
	})
	return log, ready, func() { cancel(); <-ended }
}

// Servers whose zoo.cfg has 0.0.0.0 for themselves found an ensemble without a server that does not exist yet. That one
// joins later. Another new server waits until the others have it in their files.
func TestLateServer(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newZooServers(t, 4)
		log, first, stop := e.run(1, 3)
		defer stop()
		_, second, stop := e.run(2, 3)
		defer stop()
		log.wait(t, "missing=server.3")
		if err := Bootstrap(e.dirs[0]+"/okapi", io.Discard); err != nil {
			t.Fatal(err)
		}
		await(t, first)
		await(t, second)
		_, third, stop := e.run(3, 3)
		defer stop()
		await(t, third)
		log, _, stop = e.run(4, 4)
		defer stop()
		log.wait(t, "the cluster does not have this server yet")
	})
}

// A server of a zoo.cfg that has lost its disk starts again with an empty folder, and gets the data from the others.
func TestServerLosesItsData(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newZooServers(t, 3)
		var stops [3]func()
		var ready [3]greeting
		for i := range stops {
			_, ready[i], stops[i] = e.run(i+1, 3)
		}
		for _, r := range ready {
			await(t, r)
		}
		awaitNewestLevel(t, e.clients[0])
		stops[2]()
		if err := os.RemoveAll(e.dirs[2] + "/okapi"); err != nil {
			t.Fatal(err)
		}
		log, again, stop := e.run(3, 3)
		defer stop()
		defer stops[1]()
		defer stops[0]()
		log.wait(t, "the cluster has this server with other data")
		await(t, again)
	})
}

// A removed server does not keep others from adding it again: it waits, as in ZooKeeper.
func TestRemovedServerWaits(t *testing.T) {
	t.Parallel()
	for name, runs := range map[string]bool{"while it is down": false, "while it runs": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) { removeServer(t, runs) })
		})
	}
}

func removeServer(t *testing.T, runs bool) {
	e := newZooServers(t, 3)
	var stops [3]func()
	var logs [3]*lines
	var ready [3]greeting
	for i := range stops {
		logs[i], ready[i], stops[i] = e.run(i+1, 3)
	}
	defer stops[0]()
	defer stops[1]()
	for _, r := range ready {
		await(t, r)
	}
	if !runs {
		stops[2]()
	}
	removeByName(t, e.clients[0], "server.3")
	if runs {
		logs[2].wait(t, "to have it back, start it again, and add it")
		stops[2]()
	}
	log, _, stop := e.run(3, 3)
	defer stop()
	log.wait(t, "the cluster does not have this server yet")
	if begun(t, e.dirs[2]+"/okapi").Name != "server.3" {
		t.Error("its data are not kept")
	}
}

// removeByName removes a member from the cluster of a client URL.
func removeByName(t *testing.T, client, name string) {
	t.Helper()
	conn := dialEtcd(t, client)
	defer conn.Close()
	list, err := pb.NewClusterClient(conn).MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.GetMembers() {
		if m.GetName() != name {
			continue
		}
		if _, err := pb.NewClusterClient(conn).MemberRemove(t.Context(), &pb.MemberRemoveRequest{ID: m.GetID()}); err != nil {
			t.Fatal(err)
		}
	}
}

// lines is a log that can be read while it is written.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// wait waits for a line that has a text.
func (l *lines) wait(t testing.TB, text string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("the log has %q", text), func() string {
		if log := l.String(); !strings.Contains(log, text) {
			return "it has\n" + log
		}
		return ""
	})
}

// Members with --auto-join found a cluster only if each of them has answered that it has no data and founds the same
// cluster.
func TestWrongAnswers(t *testing.T) {
	const own, other = 10, 20
	says := func(of string, cluster, number uint64) joinAnswer {
		return joinAnswer{address: "http://" + of + ":2380", from: of, JoinResponse: transport.JoinResponse{Status: transport.JoinFounding, Cluster: cluster, Member: number}}
	}
	for _, c := range []struct {
		name  string
		heard []joinAnswer
		waits string
	}{
		{"all are there", []joinAnswer{says("n1", own, 1), says("n2", own, 2)}, ""},
		{"one has two addresses", []joinAnswer{says("n1", own, 1), says("n1", own, 1), says("n2", own, 2)}, ""},
		{"an older program has no number", []joinAnswer{says("n1", own, 0), says("n2", own, 0)}, ""},
		{"one has yet to join", []joinAnswer{says("n1", own, 1), says("n2", noID, 2)}, ""},
		{"the address of n1 leads to n2", []joinAnswer{says("n1", own, 2), says("n2", own, 2)}, "have started"},
		{"the address of n1 leads back", []joinAnswer{says("n1", own, 3), says("n2", own, 2)}, "have started"},
		{"n2 has another list", []joinAnswer{says("n1", own, 1), says("n2", other, 2)}, "have started"},
	} {
		n := joiner{cfg: load(t, "name=n3", "auto-join=true", "initial-advertise-peer-urls=http://n3:2380"), founding: cluster.Founding{ClusterID: own}, directoryID: 3}
		if next := n.decide(c.heard); !strings.Contains(next.waitsFor, c.waits) || (next.waitsFor == "") != (c.waits == "") {
			t.Errorf("%s: it waits %q, want %q", c.name, next.waitsFor, c.waits)
		}
	}
}

// TestAnswersOfTheFormerCluster: a member that joins its cluster again listens only to that cluster. A member that has
// joined since does not know of its former data.
func TestAnswersOfTheFormerCluster(t *testing.T) {
	lost := errors.New("connection refused")
	says := func(status transport.JoinStatus, cluster, member uint64) joinAnswer {
		return joinAnswer{JoinResponse: transport.JoinResponse{Status: status, Cluster: cluster, Member: member}}
	}
	j := joiner{former: cluster.Identity{ClusterID: 10, MemberID: 3}}
	for _, c := range []struct {
		name   string
		answer joinAnswer
		want   error
	}{
		{"another cluster", says(transport.JoinExpected, 11, 4), errOtherCluster}, {"a new place", says(transport.JoinExpected, 10, 4), nil}, {"its former place", says(transport.JoinExpected, 10, 3), errJoinedLater},
		{"it is known", says(transport.JoinTaken, 10, 3), nil}, {"it is not known", says(transport.JoinUnknown, 10, 0), nil}, {"no answer", joinAnswer{err: lost}, lost},
	} {
		all := []joinAnswer{c.answer}
		if j.rejectWrongAnswers(all); all[0].err != c.want {
			t.Errorf("%s: %v, want %v", c.name, all[0].err, c.want)
		}
	}
}

// TestWaitsHaveReasons: the log says why another member has not answered.
func TestWaitsHaveReasons(t *testing.T) {
	lost := errors.New("connection refused")
	flags := []string{"name=n3", "initial-advertise-peer-urls=http://n3:2380", "initial-cluster=n3=http://n3:2380,n1=http://n1:2380"}
	for name, c := range map[string]struct {
		j   joiner
		err error
	}{
		"it is silent": {joiner{cfg: load(t, flags...)}, transport.ErrSilent}, "it joins again": {joiner{cfg: load(t, flags...), former: cluster.Identity{ClusterID: 10}}, lost},
		"it joins": {joiner{cfg: load(t, append(flags, "initial-cluster-state=existing")...)}, lost},
	} {
		next := c.j.decide([]joinAnswer{{address: "http://n1:2380", from: "n1", err: c.err}})
		if want := "[reason ask http://n1:2380: " + c.err.Error() + "]"; next.waitsFor == "" || fmt.Sprint(next.details) != want {
			t.Errorf("%s: it waits: %s, with %v; want %s", name, next.waitsFor, next.details, want)
		}
	}
}

// TestWaitForMissingIsExplained: the log says who is missing, how the wait ends, and which command ends it.
func TestWaitForMissingIsExplained(t *testing.T) {
	three := cluster.Founding{ClusterID: 9, Members: []state.Member{{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}}
	const (
		empty    = "it founds a new cluster as soon as all members of --initial-cluster have started and none of them has data. A missing one may have the data of this cluster: start it. If none of them has data, and you want to begin without them, run the command"
		restored = "it founds a new cluster as soon as all members have started. To begin without the missing ones, run the command"
		majority = ". The cluster serves clients as soon as a majority has started"
		limit    = ". Without the command, this member begins when it has waited for them for as long as waits_for says"
	)
	for _, c := range []struct {
		name     string
		missing  []string
		restored bool
		autoJoin string
		want     string
		details  string
	}{
		{"one", []string{"n3"}, false, "false", empty + limit, "reason ask n3 missing n3 command okapi bootstrap '/a b' waits_for 7s"},
		{"one, with --auto-join", []string{"n3"}, false, "true", empty, "reason ask n3 missing n3 command okapi bootstrap '/a b'"},
		{"two", []string{"n2", "n3"}, false, "false", empty + majority, "reason ask n3 missing n2,n3 command okapi bootstrap '/a b'"},
		{"one, with restored data", []string{"n3"}, true, "false", restored + limit, "reason ask n3 missing n3 command okapi bootstrap '/a b' waits_for 7s"},
		{"none", nil, true, "false", "it founds a new cluster as soon as all members have started", "reason ask n3"},
	} {
		j := joiner{cfg: load(t, "name=n1", "data-dir=/a b", "initial-cluster-wait=7s", "auto-join="+c.autoJoin), founding: three, restored: c.restored}
		next := joinDecision{unanswered: errors.New("ask n3")}
		j.explainMissing(&next, nil, c.missing)
		if details := strings.Trim(fmt.Sprint(next.details), "[]"); next.waitsFor != c.want || details != c.details || !slices.Equal(next.missing, c.missing) {
			t.Errorf("%s: %q\n%s\nwant %q\n%s", c.name, next.waitsFor, details, c.want, c.details)
		}
	}
}

// Members can also found a cluster through proxies that accept connections before the members have started.
func TestFoundBehindProxies(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var members []*seeker
		var cluster []string
		for _, name := range []string{"n1", "n2"} {
			s := seek(t, name, "127.0.0.1")
			url := "http://" + forward(t, s.peer)
			s.flags = append(s.flags, "initial-advertise-peer-urls="+url)
			members, cluster = append(members, s), append(cluster, name+"="+url)
		}
		for _, s := range members {
			s.start(t, "initial-cluster="+strings.Join(cluster, ","))
		}
		for _, s := range members {
			await(t, s.ready)
		}
		if got := membersAt(t, members[0].client); len(got) != 2 {
			t.Errorf("the members are %q", got)
		}
	})
}

// forward returns an address whose connections go on to another one. It waits for the other address if necessary.
func forward(t *testing.T, to string) string {
	listener := listen(t, "127.0.0.1:0")
	var serving sync.WaitGroup
	t.Cleanup(func() { listener.Close(); serving.Wait() })
	serving.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer from.Close()
				for t.Context().Err() == nil {
					if backend, err := dial(t, to); err == nil {
						serving.Go(func() { _, _ = io.Copy(backend, from); backend.Close() })
						_, _ = io.Copy(from, backend)
						return
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
	})
	return listener.Addr().String()
}
