package embed_test

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/embed"
)

func TestAdvanceEndsLeases(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c := etcdClient(t, m.EtcdAddr())
	grant(t, c, "short", 600)
	renewed := grant(t, c, "renewed", 600)
	long := grant(t, c, "long", 3600)

	must(t, m.Advance(300*time.Second))
	wantKeys(t, c, map[string]bool{"short": true, "renewed": true, "long": true})
	_, err := c.KeepAliveOnce(t.Context(), renewed)
	must(t, err)
	must(t, m.Advance(300*time.Second))
	wantKeys(t, c, map[string]bool{"short": false, "renewed": true, "long": true})
	left, err := c.TimeToLive(t.Context(), long)
	must(t, err)
	if left.TTL > 3000 || left.TTL < 2700 {
		t.Errorf("seconds left: got %d, want a little less than 3000", left.TTL)
	}
}

// The lease is new to the member when the clock moves, and no time passes in between.
func TestAdvanceByTheTTLIsEnough(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c, s := etcdClient(t, m.EtcdAddr()), connect(t, m.ZooKeeperAddr())
	for range 50 {
		_, err := s.CreateTTL("/ttl", nil, zk.FlagTTL, open, time.Minute)
		must(t, err)
		grant(t, c, "key", 60)
		must(t, m.Advance(time.Minute))
		wantKeys(t, c, map[string]bool{"key": false, "/zk/ttl": false})
	}
}

func TestSmallStepsAddUp(t *testing.T) {
	t.Parallel()
	m := embed.Start(t, embed.WithFlag("heartbeat-interval", "5000"), embed.WithFlag("election-timeout", "50000"))
	c := etcdClient(t, m.EtcdAddr())
	grant(t, c, "key", 100)
	for range 100 {
		must(t, m.Advance(time.Second))
	}
	wantKeys(t, c, map[string]bool{"key": false})
}

func TestAdvanceEndsSessionsOfAbsentClients(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	link, err := m.NewLink()
	must(t, err)
	c := etcdClient(t, m.EtcdAddr())
	var socket net.Conn
	dialOnce := func(network, address string, timeout time.Duration) (_ net.Conn, err error) {
		if socket != nil {
			return nil, errors.New("the client is gone")
		}
		socket, err = net.DialTimeout(network, address, timeout)
		return socket, err
	}
	alive, cut, gone := connect(t, m.ZooKeeperAddr()), connect(t, link.ZooKeeperAddr()), connect(t, m.ZooKeeperAddr(), dialOnce)
	alive.create("/alive", zk.FlagEphemeral)
	cut.create("/cut", zk.FlagEphemeral)
	gone.create("/gone", zk.FlagEphemeral)

	link.Partition()
	must(t, socket.Close())
	must(t, m.Advance(sessionTimeout/4))
	wantKeys(t, c, map[string]bool{"/zk/alive": true, "/zk/cut": true, "/zk/gone": true})
	// A tick reports the last requests of the clients. They are older than the first step, and must not undo it.
	must(t, m.FillDisk())
	must(t, m.Advance(sessionTimeout*3/4))
	wantKeys(t, c, map[string]bool{"/zk/alive": true, "/zk/cut": false, "/zk/gone": false})

	link.Heal()
	cut.await(zk.StateExpired)
	must(t, m.Advance(24*time.Hour))
	if found, _, err := alive.Exists("/alive"); err != nil || !found {
		t.Errorf("the znode of the connected client: got %t, %v, want true", found, err)
	}
}

func TestAdvanceReapsZnodes(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c, s := etcdClient(t, m.EtcdAddr()), connect(t, m.ZooKeeperAddr())
	_, err := s.CreateContainer("/box", nil, zk.FlagContainer, open)
	must(t, err)
	_, err = s.CreateTTL("/box/ttl", nil, zk.FlagTTL, open, time.Hour)
	must(t, err)

	must(t, m.Advance(30*time.Minute))
	wantKeys(t, c, map[string]bool{"/zk/box/ttl": true})
	must(t, m.Advance(30*time.Minute))
	wantKeys(t, c, map[string]bool{"/zk/box/ttl": false, "/zk/box": false})
}

func TestClockSurvivesRestart(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	grant(t, etcdClient(t, m.EtcdAddr()), "key", 7200)
	must(t, m.Advance(time.Hour))
	must(t, m.Restart())

	s, before := connect(t, m.ZooKeeperAddr()), m.Now().UnixMilli()
	s.create("/new", 0)
	_, stat, err := s.Get("/new")
	must(t, err)
	if after := m.Now(); stat.Ctime < before || stat.Ctime > after.UnixMilli() || time.Until(after) < 30*time.Minute {
		t.Errorf("ctime: got %d, want %d to %d, an hour from now", stat.Ctime, before, after.UnixMilli())
	}
	must(t, m.Advance(2*time.Hour))
	wantKeys(t, etcdClient(t, m.EtcdAddr()), map[string]bool{"key": false})
}

// An instance that is registered over HTTP has a lease.
func TestAdvanceEndsInstances(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c := etcdClient(t, m.EtcdAddr())
	body := strings.NewReader(`{"address": "10.0.0.5", "port": 8080}`)
	request, err := http.NewRequest(http.MethodPut, m.URL()+"/okapi/v1/services/web/instances/a?ttl=10m", body)
	must(t, err)
	resp, err := http.DefaultClient.Do(request)
	must(t, err)
	resp.Body.Close()
	wantKeys(t, c, map[string]bool{"/zk/services/web/a": true})
	must(t, m.Advance(10*time.Minute))
	wantKeys(t, c, map[string]bool{"/zk/services/web/a": false})
}
