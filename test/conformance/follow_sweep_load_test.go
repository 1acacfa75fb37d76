package conformance

import (
	"context"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// keepWriting writes new names until stop is called, which returns those that were acknowledged. It slows down
// before a rollback on a busy machine would give up.
func keepWriting(t *testing.T, prefix string, write func(name string) error) (stop func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	var written []string
	slowFrom := time.Now().Add(25 * time.Second)
	writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if name := fmt.Sprint(prefix, n); write(name) == nil {
				written = append(written, name)
			}
			if time.Sleep(30 * time.Millisecond); time.Now().After(slowFrom) {
				time.Sleep(300 * time.Millisecond)
			}
		}
	})
	return func() []string { cancel(); writer.Wait(); return written }
}

func putAt(t *testing.T, c *clientv3.Client) func(string) error {
	return func(key string) error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		return errorOf(c.Put(ctx, key, ""))
	}
}

// requireNames waits until a side lists its names, which must include the wanted ones.
func requireNames(t *testing.T, side string, want []string, list func() ([]string, error)) {
	t.Helper()
	waittest.Eventually(t, side+" answers", func() string {
		have, err := list()
		if missing := slices.DeleteFunc(slices.Clone(want), func(name string) bool { return slices.Contains(have, name) }); err == nil && len(missing) > 0 {
			t.Errorf("%s lacks %q", side, missing)
		}
		return message(err)
	})
}

// requireRecorded wants names below a root in the backups and in the history. The name "last" was written last.
func (s *sweep) requireRecorded(root string, want []string) {
	s.await("last", "ls "+root+" --from "+s.backups)
	for side, line := range map[string]string{"the backup": "ls " + root + " --from " + s.backups, "the history": "log -r " + root + " --limit 0"} {
		requireNames(s.t, side, want, func() ([]string, error) {
			answer := s.run(line)
			if answer.Failed() {
				return nil, errors.New(answer.String())
			}
			return strings.Fields(strings.ReplaceAll(answer.Out, root, " ")), nil
		})
	}
}

// contest is a lock for which clients compete. A client holds it from the answer until it begins to release it.
type contest struct{ holders atomic.Int32 }

// enter takes and releases the lock until stop is called. release follows each attempt, because one may have no answer.
func (c *contest) enter(t *testing.T, prefix string, take, release func(token string) error) (stop func() []string) {
	unreleased := ""
	return keepWriting(t, prefix, func(token string) error {
		if unreleased != "" {
			err := release(unreleased)
			if err == nil {
				unreleased = ""
			}
			return errNotTaken
		}
		unreleased = token
		if err := take(token); err != nil {
			return err
		}
		defer c.holders.Add(-1)
		if c.holders.Add(1) > 1 {
			t.Errorf("%s holds the lock together with another client", token)
		}
		time.Sleep(100 * time.Millisecond)
		return nil
	})
}

var errNotTaken = errors.New("the lock was not taken")

func (c *contest) enterEtcd(t *testing.T, prefix string, client *clientv3.Client, lease clientv3.LeaseID) (stop func() []string) {
	txn := func(condition clientv3.Cmp, op clientv3.Op) (bool, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		r, err := client.Txn(ctx).If(condition).Then(op).Commit()
		return err == nil && r.Succeeded, err
	}
	return c.enter(t, prefix, func(token string) error {
		if taken, _ := txn(clientv3.Compare(clientv3.Version("contest"), "=", 0), clientv3.OpPut("contest", token, clientv3.WithLease(lease))); !taken {
			return errNotTaken
		}
		return nil
	}, func(token string) error {
		return errorOf(txn(clientv3.Compare(clientv3.Value("contest"), "=", token), clientv3.OpDelete("contest")))
	})
}

func (c *contest) enterZooKeeper(t *testing.T, prefix string, conn *zk.Conn) (stop func() []string) {
	return c.enter(t, prefix, func(string) error {
		return errorOf(conn.Create("/contest", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll)))
	}, func(string) error {
		_, syncErr := conn.Sync("/")
		exists, stat, err := conn.Exists("/contest")
		if err = errors.Join(syncErr, err); err != nil || !exists || stat.EphemeralOwner != conn.SessionID() {
			return err
		}
		return conn.Delete("/contest", -1)
	})
}

func (c *contest) awaitHolder(t *testing.T) {
	waittest.Until(t, "a client holds the lock", func() bool { return c.holders.Load() > 0 })
}

// startEtcd starts the source, and returns the flags for okapi.
func (s *sweep) startEtcd() (flags []string) {
	scheme, authority := "http://", harness.NewAuthority(s.t)
	s.source, _ = newEtcds(s.t, func(m *harness.Member) {
		if harness.Set(m, "--bcrypt-cost", "4"); s.secure {
			authority.SecureClients(m)
		}
	})
	if s.secure {
		runEtcdctl(s.t, s.source[0], "user add root:secret", "user grant-role root root", "auth enable")
		own := authority.Issue(pkix.Name{CommonName: "okapi"})
		scheme, s.login = "https://", "--user root:secret"
		flags = []string{"--follow-etcd-user", "root:secret", "--follow-etcd-cacert", authority.Cert, "--follow-etcd-cert", own.Cert, "--follow-etcd-key", own.Key}
	}
	var urls []string
	for _, m := range s.source {
		urls = append(urls, scheme+s.cable.to(s.t, m.Client))
	}
	s.sourceLeader = func() *harness.Member {
		return s.source[max(0, slices.IndexFunc(s.source, func(m *harness.Member) bool {
			metrics, _ := harness.Metrics(m)
			return strings.Contains(metrics, "\netcd_server_is_leader 1")
		}))]
	}
	return append(flags, "--follow-etcd", strings.Join(urls, ","))
}

func (s *sweep) etcdClient(members []*harness.Member) *clientv3.Client {
	config := clientv3.Config{Logger: zap.NewNop()}
	for _, m := range members {
		config.Endpoints = append(config.Endpoints, "http://"+m.Client)
	}
	if s.secure {
		config.Username, config.Password = "root", "secret"
	}
	client, err := clientv3.New(config)
	succeed(s.t, err)
	s.t.Cleanup(func() { _ = client.Close() })
	return client
}

func sweepEtcd(s *sweep, start func(...string), interrupt func() bool) {
	t := s.t
	start(s.startEtcd()...)
	here, there := s.etcdClient(s.Members), s.etcdClient(s.source)
	lease, err := here.Grant(t.Context(), 60)
	succeed(t, err)
	succeed(t, errorOf(here.Put(t.Context(), "lock", "", clientv3.WithLease(lease.ID))), errorOf(here.KeepAlive(t.Context(), lease.ID)))
	stopHere, stopThere := keepWriting(t, "here", putAt(t, here)), keepWriting(t, "there", putAt(t, there))
	lock, rival := contest{}, there
	if strings.Contains(s.line, "undo") {
		rival = here
		s.want("belong to this cluster now", "follow finish")
		stopThere()
	}
	defer lock.enterEtcd(t, "a", here, lease.ID)()
	defer lock.enterEtcd(t, "b", rival, lease.ID)()
	lock.awaitHolder(t)
	follows := interrupt()
	want, sides := slices.Concat(stopHere(), stopThere(), []string{"lock", "last"}), map[string]*clientv3.Client{"okapi": here}
	waittest.Eventually(t, "okapi takes a write", func() string { return message(putAt(t, here)("last")) })
	if follows {
		sides["the etcd"] = there
	} else if putAt(t, there)("stray") == nil {
		t.Error("both sides take writes")
	}
	for side, c := range sides {
		requireNames(t, side, want, func() (keys []string, _ error) {
			r, err := c.Get(t.Context(), "", clientv3.WithPrefix())
			for i := 0; err == nil && i < len(r.Kvs); i++ {
				keys = append(keys, string(r.Kvs[i].Key))
			}
			return keys, err
		})
	}
	s.requireRecorded("key:", want)
}

// startZooKeeper starts the source, and returns the flags for okapi.
func (s *sweep) startZooKeeper() (ensemble *harness.Cluster, flags []string) {
	if s.secure {
		ensemble, flags = startSecureEnsemble(s.t, 3)
	} else {
		ensemble = startEnsemble(s.t, 3)
	}
	s.source, s.sourceLeader = ensemble.Members, ensemble.Leader
	var peers []string
	for _, m := range s.source {
		peers = append(peers, s.cable.to(s.t, m.Peer))
	}
	return ensemble, append(flags, "--follow-zookeeper", strings.Join(peers, ","), "--zookeeper-max-session-timeout", "600000")
}

// leadOldServers takes over, and makes the old servers observers. It returns their former files.
func (s *sweep) leadOldServers(ensemble *harness.Cluster) (files map[string]string) {
	s.await("belong to this cluster now", "follow finish")
	files = stopServers(s.t, ensemble)
	lines := regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(s.run("follow back").Out, func(address string) string { return s.cable.to(s.t, address) })
	observeOkapi(s.t, files, serverLines(s.t, ensemble), lines)
	ensemble.Start()
	s.sourceLeader = func() *harness.Member { return s.source[0] } // None of them leads.
	return files
}

func sweepZooKeeper(s *sweep, start func(...string), interrupt func() bool) {
	t := s.t
	ensemble, flags := s.startZooKeeper()
	start(flags...)
	var files map[string]string
	if strings.Contains(s.line, "undo") {
		files = s.leadOldServers(ensemble)
	}
	connect := func() *zk.Conn {
		conn, _, err := zk.Connect([]string{s.Members[0].ZooKeeper, s.Members[1].ZooKeeper, s.Members[2].ZooKeeper}, 10*time.Minute, zk.WithLogger(quiet{}))
		succeed(t, err)
		t.Cleanup(conn.Close)
		waittest.Eventually(t, "a client has a session", func() string { return message(errorOf(conn.Sync("/"))) })
		return conn
	}
	here, lock := connect(), contest{}
	succeed(t, errorOf(here.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	stop := keepWriting(t, "here", func(name string) error { return errorOf(createAt(here, "/"+name)) })
	defer lock.enterZooKeeper(t, "a", here)()
	defer lock.enterZooKeeper(t, "b", connect())()
	lock.awaitHolder(t)
	sides := map[string]*zk.Conn{"okapi": here}
	if interrupt() {
		if files != nil {
			for _, m := range s.source {
				m.Signal(syscall.SIGTERM)
				_ = m.WaitEnd() // Java ends with a status that names the signal.
			}
			restoreFiles(t, files)
			ensemble.Start()
		}
		sides["the ZooKeeper"] = connectZK(t, ensemble.Leader().ZooKeeper)
	}
	want := append(stop(), "lock", "last")
	waittest.Until(t, "okapi takes a write", func() bool { return errors.Is(errorOf(createAt(here, "/last")), zk.ErrNodeExists) })
	for side, conn := range sides {
		requireNames(t, side, want, func() ([]string, error) {
			_, syncErr := conn.Sync("/")
			names, _, err := conn.Children("/")
			return names, errors.Join(syncErr, err)
		})
	}
	s.requireRecorded("/", want)
	if status := s.run("follow status").Out; strings.Contains(status, "follow resume") {
		t.Errorf("status blames clients: %s", status)
	}
}

// cable carries the connections between okapi and its source. While it is cut, both sides run and hear nothing.
type cable struct {
	// bytesMax makes each connection silent after that many bytes, unless it is 0.
	bytesMax atomic.Int64

	mu sync.RWMutex
}

func (c *cable) cut() (heal func()) {
	c.mu.Lock()
	return c.mu.Unlock
}

// to returns an address that leads to another one.
func (c *cable) to(t *testing.T, address string) string {
	l, err := net.Listen("tcp", harness.FreeAddress(t))
	succeed(t, err)
	c.serve(t, l, address)
	return l.Addr().String()
}

func (c *cable) serve(t *testing.T, l net.Listener, address string) {
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := net.Dial("tcp", address); err == nil {
				go c.carry(near, far)
				go c.carry(far, near)
			} else {
				_ = near.Close()
			}
		}
	}()
}

func (c *cable) carry(from, to net.Conn) {
	defer to.Close()
	for b, sent := make([]byte, 32<<10), 0; ; {
		n, err := from.Read(b)
		sent += n
		if limit := c.bytesMax.Load(); limit > 0 && int64(sent) > limit {
			_, _ = io.Copy(io.Discard, from)
			return
		}
		c.mu.RLock()
		_, writeErr := to.Write(b[:n])
		c.mu.RUnlock()
		if err != nil || writeErr != nil {
			return
		}
	}
}
