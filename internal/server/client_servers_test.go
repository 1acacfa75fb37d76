package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestSigner: tokens of another program are accepted only if there is a key to check them with.
func TestSigner(t *testing.T) {
	i := certtest.NewIssuer(t)
	_, key := i.Issue(t, "signer", time.Now().Add(time.Hour))
	for option, want := range map[string]struct{ accepts, warns bool }{
		"simple": {}, "jwt": {false, true}, "jwt,sign-method=RS256,pub-key=none.pem": {false, true}, "jwt,sign-method=ES256,priv-key=" + key: {true, false},
	} {
		log := new(servertest.Log)
		m := &member{Member: &boot.Member{Config: config.Config{AuthToken: option}, Log: slog.New(slog.NewTextHandler(log, nil))}}
		if s := m.signer(); (s != nil) != want.accepts || strings.Contains(log.String(), "--auth-token names no key") != want.warns {
			t.Errorf("%s: tokens of another program are accepted: %v, and the log says %q", option, s != nil, log)
		}
	}
}

// The first of two members that is started again answers at its ports before the cluster serves. Health checks say that
// it runs but does not serve. ZooKeeper clients go on to the next server. Calls of etcd clients wait, and their errors
// have the reason.
func TestBeforeTheFirstQuorum(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		zooKeeper, etcd, peer, other := freeAddress(t), freeAddress(t), freeAddress(t), freeAddress(t)
		both := "initial-cluster=n1=http://" + peer + ",n2=http://" + other
		cfg := load(t, "data-dir="+t.TempDir(), "name=n1", "listen-zookeeper="+zooKeeper, "listen-client-urls=http://"+etcd, "listen-peer-urls=http://"+peer,
			"heartbeat-interval=10", "election-timeout=100", // so that calls wait for a shorter time
			both)
		foundWith(t, cfg, load(t, "data-dir="+t.TempDir(), "name=n2", "listen-zookeeper=", "listen-client-urls=http://"+freeAddress(t), "listen-peer-urls=http://"+other, both))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		ended := make(chan error, 1)
		go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.DiscardHandler), io.Discard) }()
		var conn net.Conn
		waittest.Until(t, "the port is open", func() bool {
			if len(ended) > 0 {
				t.Fatalf("it ended instead of waiting: %v", <-ended)
			}
			var err error
			conn, err = dial(t, zooKeeper)
			return err == nil
		})
		defer conn.Close()
		if _, err := conn.Write(jute.EndFrame((&jute.ConnectRequest{TimeoutMS: 10_000}).Append(jute.BeginFrame(nil)), 0)); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(conn); err != nil || len(answer) > 0 {
			t.Errorf("a ZooKeeper client gets %q, %v; want the end of the connection", answer, err)
		}
		for word, want := range map[string]string{"ruok": "imok", "isro": "null", "srvr": "This ZooKeeper instance is not currently serving requests\n"} {
			if got := ask(t, zooKeeper, word); got != want {
				t.Errorf("%s says %q, want %q", word, got, want)
			}
		}
		client := dialEtcd(t, etcd)
		defer client.Close()
		// The member answers within its own time limit, which is much shorter. This one only ends a test that hangs.
		limited, cancel := context.WithTimeout(ctx, waittest.Deadline)
		defer cancel()
		if _, err := pb.NewKVClient(client).Put(limited, &pb.PutRequest{Key: []byte("a")}, grpc.WaitForReady(true)); err == nil || !strings.Contains(err.Error(), "no leader") {
			t.Errorf("a put ends with %v, want that there is no leader", err)
		}
		client.Close()
		stop()
		if err := <-ended; err != nil {
			t.Errorf("told to stop, it ended with %v", err)
		}
	})
}

// foundWith runs members until they have founded a cluster, and stops them.
func foundWith(t *testing.T, members ...config.Config) {
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, len(members))
	var ready []greeting
	for _, cfg := range members {
		out := make(greeting, 1)
		ready = append(ready, out)
		go func() { ended <- RunOn(ctx, networkOf(t), cfg, slog.New(slog.DiscardHandler), out) }()
	}
	for _, r := range ready {
		await(t, r)
	}
	stop()
	for range members {
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
}
