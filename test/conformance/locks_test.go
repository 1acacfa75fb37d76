package conformance

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	handOvers  = flag.Int("handovers", 120, "how often the locks of TestLocksAreShared change hands, all together")
	killsEvery = flag.Duration("killsevery", 4*time.Second, "the time between two kills of the leader in TestLocksAreShared")
)

// judge hears from each client when it has the lock, and just before it releases the lock. It checks that no two have
// the lock at once, and that fencing tokens rise.
type judge struct {
	name string
	port net.Listener

	mu     sync.Mutex
	inside *visitor
	token  int64
	count  map[string]int // hand-overs by client
	wrong  []error
}

// visitor is the connection of one client.
type visitor struct {
	who  string
	gone chan struct{} // closed when the connection has ended
}

func newJudge(t *testing.T, name string) *judge {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	j := &judge{name: name, port: port, count: map[string]int{}}
	go j.serveAll()
	return j
}

func (j *judge) number() string { return fmt.Sprint(j.port.Addr().(*net.TCPAddr).Port) }

func (j *judge) serveAll() {
	for {
		conn, err := j.port.Accept()
		if err != nil {
			return
		}
		go j.serve(conn)
	}
}

// serve reads lines "in CLIENT TOKEN" and "out", and answers each.
func (j *judge) serve(conn net.Conn) {
	defer conn.Close()
	v := &visitor{gone: make(chan struct{})}
	defer j.out(v)
	defer close(v.gone)
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		var token int64
		if n, _ := fmt.Sscanf(lines.Text(), "in %s %d", &v.who, &token); n == 2 {
			j.in(v, token)
		} else {
			j.out(v)
		}
		if _, err := fmt.Fprintln(conn, "ok"); err != nil {
			return
		}
	}
}

func (j *judge) in(v *visitor, token int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if other := j.inside; other != nil {
		select {
		case <-other.gone: // it was killed, and the judge will soon notice
		case <-time.After(time.Second):
			j.wrong = append(j.wrong, fmt.Errorf("%s: %s with token %d has the lock, and %s still has it with %d", j.name, v.who, token, other.who, j.token))
		}
	}
	if token <= j.token {
		j.wrong = append(j.wrong, fmt.Errorf("%s: %s has the token %d after %d", j.name, v.who, token, j.token))
	}
	j.inside, j.token = v, token
	j.count[v.who]++
}

// report reports what was wrong, and how often the lock changed hands.
func (j *judge) report(t *testing.T) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, err := range j.wrong {
		t.Error(err)
	}
	t.Logf("%s was taken by %v", j.name, j.count)
}

func (j *judge) out(v *visitor) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.inside == v {
		j.inside = nil
	}
}

// handed returns how often the lock was taken, and by how many kinds of clients.
func (j *judge) handed() (times, kinds int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, n := range j.count {
		times += n
	}
	return times, len(j.count)
}

// holder is the command for "okapi lock": it reports to the judge.
const holder = `exec 3<>/dev/tcp/127.0.0.1/$0 && echo "in okapi $OKAPI_FENCING_TOKEN" >&3 && read -r _ <&3 && echo out >&3 && read -r _ <&3`

// contendWithOkapi takes the lock with "okapi lock", again and again.
func contendWithOkapi(ctx context.Context, c *harness.Cluster, lock string, j *judge, flags ...string) error {
	var endpoints []string
	for _, m := range c.Members {
		endpoints = append(endpoints, m.Client)
	}
	args := append([]string{"lock", "--endpoints", strings.Join(endpoints, ","), lock}, flags...)
	for ctx.Err() == nil {
		out, err := exec.CommandContext(ctx, tools.Okapi, append(args, "--", "bash", "-c", holder, j.number())...).CombinedOutput()
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("okapi lock %s: %w: %s", lock, err, out)
		}
	}
	return nil
}

// contendWithEtcd takes a lock with etcd's own client, again and again.
func contendWithEtcd(ctx context.Context, c *harness.Cluster, lock string, j *judge) error {
	var endpoints []string
	for _, m := range c.Members {
		endpoints = append(endpoints, m.Client)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: 30 * time.Second})
	if err != nil {
		return err
	}
	defer client.Close()
	conn, err := net.Dial("tcp", j.port.Addr().String())
	if err != nil {
		return err
	}
	defer conn.Close()
	answers := bufio.NewReader(conn)
	for ctx.Err() == nil {
		if err := holdWithEtcd(ctx, client, lock, func(word string) error {
			fmt.Fprintln(conn, word)
			_, err := answers.ReadString('\n')
			return err
		}); err != nil && ctx.Err() == nil {
			time.Sleep(50 * time.Millisecond) // a member was killed, so it tries again
		}
	}
	return nil
}

func holdWithEtcd(ctx context.Context, client *clientv3.Client, lock string, tell func(string) error) error {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(20))
	if err != nil {
		return err
	}
	defer session.Close()
	m := concurrency.NewMutex(session, lock)
	if err := m.Lock(ctx); err != nil {
		return err
	}
	own, err := client.Get(ctx, m.Key())
	if err != nil || len(own.Kvs) == 0 {
		return errors.Join(err, errors.New("the own key is not there"))
	}
	return errors.Join(tell(fmt.Sprintf("in etcd %d", own.Kvs[0].CreateRevision)), tell("out"))
}

// TestLockEndsInTime cuts off the holder of a lock. Its command must end before another client can get the lock, and
// then another client must get it.
func TestLockEndsInTime(t *testing.T) {
	const ttl = 4 * time.Second
	m := harness.NewCluster(t, tools, 1).Members[0]
	m.Start()
	m.WaitReady()
	sign := filepath.Join(t.TempDir(), "sign")
	lock := []string{"lock", "--endpoints", m.Client, "--ttl", ttl.String(), "/lock", "--", "bash", "-c"}
	holder := exec.CommandContext(t.Context(), tools.Okapi, append(lock, `trap "" TERM; while sleep 0.05; do echo >>`+sign+`; done`)...)
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the holder's command runs", func() bool {
		_, err := os.Stat(sign)
		return err == nil
	})
	m.Signal(syscall.SIGSTOP)
	cut := time.Now()
	err := holder.Wait()
	m.Signal(syscall.SIGCONT)
	last, statErr := os.Stat(sign)
	if statErr != nil {
		t.Fatal(statErr)
	}
	if lived := last.ModTime().Sub(cut); holder.ProcessState.ExitCode() != 8 || lived > ttl {
		t.Errorf("the command lived for %v without the cluster, which gives the lock away after %v: %v", lived, ttl, err)
	}
	if out, err := exec.CommandContext(t.Context(), tools.Okapi, append(lock, "echo $OKAPI_FENCING_TOKEN")...).CombinedOutput(); err != nil {
		t.Errorf("nobody gets the lock afterwards: %v: %s", err, out)
	}
}

// TestLockOutlastsAHungMember names the member without a scheme, so the cluster lists it under another name.
func TestLockOutlastsAHungMember(t *testing.T) {
	c := harness.NewCluster(t, tools, 3)
	c.Start()
	for _, m := range c.Members {
		sign := filepath.Join(t.TempDir(), "sign")
		holder := exec.CommandContext(t.Context(), tools.Okapi, "lock", "--endpoints", m.Client, "--ttl", "20s", "/lock", "--",
			"sh", "-c", "touch "+sign+"; exec sleep 13")
		var printed strings.Builder
		holder.Stderr = &printed
		if err := holder.Start(); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the holder's command runs", func() bool {
			_, err := os.Stat(sign)
			return err == nil
		})
		m.Signal(syscall.SIGSTOP)
		err := holder.Wait()
		if m.Signal(syscall.SIGCONT); err != nil {
			t.Fatalf("while %s hangs: %v: %s", m.Client, err, &printed)
		}
		m.WaitReady()
	}
}

// TestLocksAreShared lets "okapi lock" and unmodified clients of Curator, kazoo and etcd compete for one lock while
// leaders are killed. No two may hold it at once, and fencing tokens must rise.
func TestLocksAreShared(t *testing.T) {
	jars, err := harness.Jars()
	if err != nil {
		missing(t, err.Error())
	}
	python := harness.KazooPython(t)
	cluster := harness.NewCluster(t, tools, 3)
	cluster.Start()
	var hosts []string
	for _, m := range cluster.Members {
		hosts = append(hosts, m.ZooKeeper)
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	run := func(contend func() error) {
		clients.Go(func() {
			if err := contend(); err != nil {
				t.Error(err)
			}
		})
	}
	program := func(name string, args ...string) {
		run(func() error {
			out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
			if ctx.Err() == nil {
				return fmt.Errorf("%s has ended: %w: %s", name, err, out)
			}
			return nil
		})
	}
	curator, kazoo, etcd := newJudge(t, "/locks/curator"), newJudge(t, "/locks/kazoo"), newJudge(t, "key:locks/etcd")
	program("java", "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"), "clients/Locks.java", strings.Join(hosts, ","), curator.name, curator.number(), "2")
	program(python, "clients/locks.py", strings.Join(hosts, ","), kazoo.name, kazoo.number(), "2")
	for range 2 {
		run(func() error { return contendWithEtcd(ctx, cluster, "locks/etcd", etcd) })
	}
	run(func() error { return contendWithOkapi(ctx, cluster, curator.name, curator, "--like", "curator") })
	run(func() error { return contendWithOkapi(ctx, cluster, kazoo.name, kazoo, "--like", "kazoo") })
	run(func() error { return contendWithOkapi(ctx, cluster, etcd.name, etcd) })

	judges, kills, begun := []*judge{curator, kazoo, etcd}, 0, time.Now()
	defer func() { // also if a member has not started again
		stop()
		for _, j := range judges {
			j.report(t)
		}
		t.Logf("%d leaders killed in %v", kills, time.Since(begun).Round(time.Second))
	}()
	done := func() bool {
		all := 0
		for _, j := range judges {
			times, kinds := j.handed()
			if all += times; kinds < 2 {
				return false
			}
		}
		return all >= *handOvers && kills > 0
	}
	for !done() && !t.Failed() {
		time.Sleep(*killsEvery)
		leader := cluster.Leader()
		leader.Kill()
		kills++
		time.Sleep(time.Second)
		leader.Start()
		leader.WaitReady()
	}
}
