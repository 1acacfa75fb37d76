package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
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
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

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
				ended, log := make(chan error, 1), new(servertest.Log)
				cfg := load(t, flags...)
				go func() {
					ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.NewTextHandler(log, nil)), make(greeting, 1))
				}()
				log.Wait(t, "this member has caught up and is a full member now\" role="+role.Role.String())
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
func (e *zooServers) run(number, servers int) (log *servertest.Log, ready greeting, stop func()) {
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
	log, ready = new(servertest.Log), make(greeting, 1)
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
		log.Wait(t, "missing=server.3")
		if err := join.Bootstrap(e.dirs[0]+"/okapi", io.Discard); err != nil {
			t.Fatal(err)
		}
		await(t, first)
		await(t, second)
		_, third, stop := e.run(3, 3)
		defer stop()
		await(t, third)
		log, _, stop = e.run(4, 4)
		defer stop()
		log.Wait(t, "the cluster does not have this server yet")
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
		log.Wait(t, "the cluster has this server with other data")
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
	var logs [3]*servertest.Log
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
		logs[2].Wait(t, "to have it back, start it again, and add it")
		stops[2]()
	}
	log, _, stop := e.run(3, 3)
	defer stop()
	log.Wait(t, "the cluster does not have this server yet")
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
	listener := listenAt(t, "127.0.0.1:0")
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
