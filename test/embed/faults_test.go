package embed_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/embed"
)

func TestDisconnectKeepsTheSession(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	s := connect(t, m.ZooKeeperAddr())
	s.create("/own", zk.FlagEphemeral)
	id := s.SessionID()

	m.Disconnect()
	s.await(zk.StateDisconnected)
	s.await(zk.StateHasSession)
	if found, _, err := s.Exists("/own"); err != nil || !found || s.SessionID() != id {
		t.Errorf("got znode %t, %v and session %x, want the znode and session %x", found, err, s.SessionID(), id)
	}
}

func TestPartitionHoldsBothDirections(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	link, err := m.NewLink()
	must(t, err)
	cut, other := etcdClient(t, link.EtcdAddr()), etcdClient(t, m.EtcdAddr())
	events := cut.Watch(t.Context(), "news")
	_, err = other.Put(t.Context(), "before", "")
	must(t, err)
	wantKeys(t, cut, map[string]bool{"before": true})

	link.Partition()
	_, err = other.Put(t.Context(), "news", "")
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := cut.Put(ctx, "late", ""); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("put in the partition: got %v, want a timeout", err)
	}
	wantKeys(t, other, map[string]bool{"late": false})
	select {
	case e := <-events:
		t.Fatalf("got %v in the partition, want nothing", e)
	default:
	}

	m.Heal()
	if e := <-events; len(e.Events) != 1 {
		t.Errorf("after the partition: got %v, want one event", e)
	}
}

func TestExpire(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c, s, other := etcdClient(t, m.EtcdAddr()), connect(t, m.ZooKeeperAddr()), connect(t, m.ZooKeeperAddr())
	s.create("/own", zk.FlagEphemeral)
	other.create("/other", zk.FlagEphemeral)
	lease := grant(t, c, "key", 3600)

	must(t, m.Expire(s.SessionID()))
	wantKeys(t, c, map[string]bool{"/zk/own": false, "/zk/other": true, "key": true})
	s.await(zk.StateExpired)
	must(t, m.Expire(int64(lease)))
	wantKeys(t, c, map[string]bool{"/zk/other": true, "key": false})
}

func TestCrashAndRestart(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c, s := etcdClient(t, m.EtcdAddr()), connect(t, m.ZooKeeperAddr())
	s.create("/own", zk.FlagEphemeral)
	grant(t, c, "key", 3600)

	must(t, m.Crash())
	s.await(zk.StateDisconnected)
	if resp, err := http.Get(m.URL() + "/readyz"); err == nil {
		t.Errorf("a member that has crashed answers %s", resp.Status)
	}
	must(t, m.Restart())
	s.await(zk.StateHasSession)
	s.create("/after", zk.FlagEphemeral)
	wantKeys(t, c, map[string]bool{"/zk/own": true, "/zk/after": true, "key": true})
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	grant(t, etcdClient(t, m.EtcdAddr()), "key", 3600)
	wantFull := func() {
		t.Helper()
		if _, err := etcdClient(t, m.EtcdAddr()).Put(t.Context(), "more", ""); !errors.Is(err, rpctypes.ErrNoSpace) {
			t.Errorf("put: got %v, want %v", err, rpctypes.ErrNoSpace)
		}
		if _, err := connect(t, m.ZooKeeperAddr()).Create("/more", nil, 0, open); err == nil {
			t.Error("create: got no error")
		}
	}
	must(t, m.FillDisk())
	wantFull()
	must(t, m.Restart())
	wantFull()
	c := etcdClient(t, m.EtcdAddr())
	_, err := c.Delete(t.Context(), "key")
	must(t, err)

	must(t, m.FreeDisk())
	grant(t, c, "more", 3600)
}

// Clients that ask for the members must stay on the address where the faults are.
func TestAdvertisedAddress(t *testing.T) {
	t.Parallel()
	m := embed.Start(t)
	c := etcdClient(t, m.EtcdAddr())
	must(t, c.Sync(t.Context()))
	if got := c.Endpoints(); !slices.Equal(got, []string{m.URL()}) {
		t.Errorf("got %v, want %s", got, m.URL())
	}
}

func TestSnapshot(t *testing.T) {
	t.Parallel()
	snapshot, err := etcdClient(t, embed.Start(t).EtcdAddr()).Snapshot(t.Context())
	must(t, err)
	defer snapshot.Close()
	if n, err := io.Copy(io.Discard, snapshot); err != nil || n == 0 {
		t.Errorf("got %d bytes, %v, want a snapshot", n, err)
	}
}
