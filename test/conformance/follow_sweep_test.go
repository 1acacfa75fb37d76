package conformance

import (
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

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var sweepAll = flag.Bool("cutover.all", false, "run TestCutoverSweep with each fault at each step, and not a sample")

// cutoverFaults happen while the leader of okapi stands before a step. Each ends with all processes running.
var cutoverFaults = map[string]func(s *sweep){
	"cancel":        func(s *sweep) { s.cancel() },
	"again":         func(s *sweep) { s.ask(); time.Sleep(time.Second) },
	"kill-okapi":    func(s *sweep) { s.restart(s.Leader()) },
	"kill-source":   func(s *sweep) { s.restart(s.sourceLeader()) },
	"freeze-okapi":  func(s *sweep) { s.freeze(s.Leader()) },
	"cut":           func(s *sweep) { defer s.cable.cut()(); s.freeze() },
	"freeze-source": func(s *sweep) { s.freeze(s.source...) },
}

// sweptAlways are in each sample: a second command behind the alarm, and Ctrl-C as the members begin to hold writes.
var sweptAlways = []string{"finish etcd again 6", "finish zookeeper cancel 1"}

// sweep is one interrupted cutover between three members of okapi and three real servers.
type sweep struct {
	trial
	line         string
	secure       bool // with TLS and logins
	backups      string
	cable        cable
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

// TestCutoverSweep interrupts finish and undo at each step, while clients write and compete for a lock. Afterwards one
// side owns the data and has each acknowledged write, and status says which. The backups and the history have these
// writes too. Each second case has TLS and logins.
func TestCutoverSweep(t *testing.T) {
	harness.RequireClients(t, tools)
	harness.RequireEtcd(t, tools)
	program, rng := buildWithPauses(t), rand.New(rand.NewPCG(effort.Seed(), 50))
	for _, c := range []struct {
		line  string
		steps int
		run   func(s *sweep, start func(flags ...string), interrupt func() (follows bool))
	}{{"finish etcd", 12, sweepEtcd}, {"undo etcd", 19, sweepEtcd}, {"finish zookeeper", 11, sweepZooKeeper}, {"undo zookeeper", 7, sweepZooKeeper}} {
		for i, fault := range slices.Sorted(maps.Keys(cutoverFaults)) {
			sample := rng.IntN(c.steps)
			if (i+c.steps+int(effort.Seed()%2))%2 == 0 {
				sample = -1 // The sample has half of the faults for each command.
			}
			for step := range c.steps {
				name := fmt.Sprint(c.line, " ", fault, " ", step)
				if step != sample && !*sweepAll && !slices.Contains(sweptAlways, name) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					s := &sweep{trial: trial{t: t}, line: "follow " + c.line, secure: (i/2+step)%2 == 1, paused: make(chan net.Conn, 1)}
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
	const file, check = "internal/interop/follow/cutover.go", "checkTerm() (err error) {\n"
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
	s.backups = s.t.TempDir()
	s.Cluster = harness.NewCluster(s.t, tools, 3, append(flags, "--backup-to", s.backups)...)
	for _, m := range s.Members {
		m.Program = program
		harness.Set(m, "--listen-zookeeper-observers", observerPorts(s.t))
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
		follows = strings.HasPrefix(answer.Out, "follows") || s.line == "follow undo zookeeper" && strings.HasPrefix(answer.Out, "has the znodes of")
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
