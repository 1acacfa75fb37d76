package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/effort"
	"github.com/okapi-kv/okapi/internal/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var sweepAll = flag.Bool("cutover.all", false, "run TestCutoverSweep with each fault at each step, and not a sample")

// cutoverFaults happen while the leader of okapi stands before a step. A frozen process is like a cut network, but goes
// on with its old state afterwards. Each lets the leader go on, and ends with all processes running.
var cutoverFaults = map[string]func(s *sweep){
	"cancel":      func(s *sweep) { s.cancel() },
	"again":       func(s *sweep) { s.ask(); time.Sleep(time.Second) },
	"kill-okapi":  func(s *sweep) { s.restart(s.Leader()) },
	"kill-source": func(s *sweep) { s.restart(s.sourceLeader()) },
	"cut-okapi":   func(s *sweep) { s.freeze(s.Leader()) },
	"cut-source":  func(s *sweep) { s.freeze(s.source...) },
}

// sweep is one interrupted cutover between three members of okapi and three real servers.
type sweep struct {
	trial
	line         string
	source       []*harness.Member
	sourceLeader func() *harness.Member
	// stepsLeft is how many steps pass until the leader waits. It then sends its connection to paused.
	stepsLeft atomic.Int64
	paused    chan net.Conn
	goOn      func()
	cancel    func()
	commands  sync.WaitGroup
	succeeded atomic.Bool
}

// TestCutoverSweep interrupts finish and undo at each step, while clients write and hold a lock. Afterwards one side owns
// the data, it has each acknowledged write and the lock, and status says which side that is.
func TestCutoverSweep(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	program, rng := buildWithPauses(t), rand.New(rand.NewPCG(effort.Seed(), 50))
	for _, c := range []struct {
		line  string
		steps int
		run   func(s *sweep, start func(flags ...string), interrupt func() (follows bool))
	}{{"finish etcd", 11, sweepEtcd}, {"undo etcd", 18, sweepEtcd}, {"finish zookeeper", 11, sweepZooKeeper}} {
		for _, fault := range slices.Sorted(maps.Keys(cutoverFaults)) {
			sample := rng.IntN(c.steps)
			for step := range c.steps {
				if step != sample && !*sweepAll {
					continue
				}
				t.Run(fmt.Sprint(c.line, " ", fault, " ", step), func(t *testing.T) {
					t.Parallel()
					s := &sweep{trial: trial{t: t}, line: "follow " + c.line, paused: make(chan net.Conn, 1)}
					c.run(s, func(flags ...string) { s.start(program, flags) }, func() bool { return s.interrupt(step, fault) })
				})
			}
		}
	}
	t.Run("a client writes at the open etcd", func(t *testing.T) {
		s := &sweep{trial: trial{t: t}, line: "follow undo", paused: make(chan net.Conn, 1)}
		_, endpoints := newEtcds(t)
		s.start(program, []string{"--follow-etcd", "http://" + endpoints[0]})
		s.want("belong to this cluster now", "follow finish")
		succeed(t, putAt(t, etcdClient(t, s.Members...))("here"))
		s.pauseAt(4) // The alarm has ended.
		succeed(t, putAt(t, etcdAt(t, endpoints[0]))("foreign"))
		s.restart(s.Leader())
		s.commands.Wait()
		s.await("Clients write to the etcd", "status")
	})
}

// buildWithPauses builds an okapi that connects to $STEP_ADDRESS before each step, and waits until that is closed.
func buildWithPauses(t *testing.T) string {
	const file, check = "internal/follow/cutover.go", "checkTerm() (err error) {\n"
	text, err := os.ReadFile("../../" + file)
	succeed(t, err)
	return harness.BuildBroken(t, file, string(text), strings.NewReplacer("import (", `import ("net"; "os"`, check, check+`
		defer func() {
			if c, err := net.Dial("tcp", os.Getenv("STEP_ADDRESS")); err == nil { c.Read([]byte{0}); c.Close() }
		}();`).Replace(string(text)))
}

func (s *sweep) start(program string, flags []string) {
	l, err := net.Listen("tcp", harness.FreeAddress(s.t))
	succeed(s.t, err)
	s.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if s.stepsLeft.Add(-1) == 0 {
				s.paused <- conn
			} else {
				_ = conn.Close()
			}
		}
	}()
	s.Cluster = harness.NewCluster(s.t, tools, 3, flags...)
	for _, m := range s.Members {
		m.Program = program
		m.WrapWith("env", "STEP_ADDRESS="+l.Addr().String())
	}
	s.Start()
	s.await("equal at", "follow status")
}

// ask starts the command.
func (s *sweep) ask() {
	cmd := exec.CommandContext(s.t.Context(), s.Members[0].Program, s.args(s.line)...)
	cmd.Stderr = s.t.Output()
	succeed(s.t, cmd.Start())
	s.cancel = func() { _ = cmd.Process.Kill(); s.commands.Wait() }
	s.commands.Go(func() { s.succeeded.CompareAndSwap(false, cmd.Wait() == nil) })
}

func (s *sweep) restart(m *harness.Member) {
	m.Kill()
	s.goOn()
	time.Sleep(2 * time.Second)
	m.Start()
}

func (s *sweep) freeze(members ...*harness.Member) {
	for _, m := range members {
		m.Signal(syscall.SIGSTOP)
		defer m.Signal(syscall.SIGCONT)
	}
	s.goOn()
	time.Sleep(6 * time.Second) // longer than a request may take
}

// pauseAt starts the command, and returns when the leader stands before a step.
func (s *sweep) pauseAt(step int) {
	s.stepsLeft.Store(int64(step) + 1)
	s.ask()
	waittest.Until(s.t, "the leader comes to the step", func() bool { return len(s.paused) > 0 })
	conn := <-s.paused
	s.goOn = func() { _ = conn.Close() }
}

// interrupt runs the command with a fault, waits until all is settled, and reports whether the source owns the data.
func (s *sweep) interrupt(step int, fault string) (follows bool) {
	s.pauseAt(step)
	s.want("has not ended", "status")
	cutoverFaults[fault](s)
	s.goOn()
	s.commands.Wait()
	waittest.Eventually(s.t, "the cutover is settled", func() string {
		answer := s.run("follow status")
		follows = strings.HasPrefix(answer.Out, "follows")
		if strings.Contains(answer.Out, "; okapi follow") || !follows && !strings.HasPrefix(answer.Out, "has replaced") {
			return answer.String()
		}
		return ""
	})
	done := follows == strings.Contains(s.line, "undo")
	if s.t.Log("done:", done); !done && (s.succeeded.Load() || fault == "cancel" || fault == "again") {
		s.t.Errorf("the data have kept their owner. The command has succeeded: %t", s.succeeded.Load())
	}
	return follows
}

// keepWriting writes new names until stop is called, which returns those that were acknowledged.
func keepWriting(t *testing.T, prefix string, write func(name string) error) (stop func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	var written []string
	writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if name := fmt.Sprint(prefix, n); write(name) == nil {
				written = append(written, name)
			}
			time.Sleep(30 * time.Millisecond)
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

func sweepEtcd(s *sweep, start func(...string), interrupt func() bool) {
	t := s.t
	var endpoints []string
	s.source, endpoints = newEtcds(t)
	s.sourceLeader = func() *harness.Member { return etcdLeader(t, s.source) }
	start("--follow-etcd", "http://"+strings.Join(endpoints, ",http://"))
	here, there := etcdClient(t, s.Members...), etcdAt(t, endpoints...)
	lease, err := here.Grant(t.Context(), 60)
	succeed(t, err)
	succeed(t, errorOf(here.Put(t.Context(), "lock", "", clientv3.WithLease(lease.ID))), errorOf(here.KeepAlive(t.Context(), lease.ID)))
	stopHere, stopThere := keepWriting(t, "here", putAt(t, here)), keepWriting(t, "there", putAt(t, there))
	if strings.Contains(s.line, "undo") {
		s.want("belong to this cluster now", "follow finish")
		stopThere()
	}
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
}

func sweepZooKeeper(s *sweep, start func(...string), interrupt func() bool) {
	t, ensemble := s.t, startEnsemble(s.t, 3)
	s.source, s.sourceLeader = ensemble.Members, ensemble.Leader
	start("--follow-zookeeper", ensemble.Leader().Peer)
	here, _, err := zk.Connect([]string{s.Members[0].ZooKeeper, s.Members[1].ZooKeeper, s.Members[2].ZooKeeper}, 40*time.Second, zk.WithLogger(quiet{}))
	succeed(t, err)
	defer here.Close()
	succeed(t, errorOf(here.Create("/lock", nil, zk.FlagEphemeral, zk.WorldACL(zk.PermAll))))
	stop := keepWriting(t, "here", func(name string) error { return errorOf(createAt(here, "/"+name)) })
	sides := map[string]*zk.Conn{"okapi": here}
	if interrupt() {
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
}
