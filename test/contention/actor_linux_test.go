package contention

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/test/contention/check"
	"github.com/okapi-kv/okapi/test/harness"
)

// actor is one user of a place, as the referee sees it. One goroutine uses it at a time.
type actor struct {
	place  *place
	agent  *agent
	name   string
	random *rand.Rand
	// id names the actor in its agent. It is "" while the actor is closed, and changes each time it is opened.
	id      string
	replies chan string
	opened  time.Duration
	// state and failure are texts for the report of a place that is stuck.
	state, failure atomic.Value
}

// call makes one call, and opens the actor first if it is closed. A foreign actor is closed after a failure.
func (a *actor) call(words ...any) (check.Call, string) {
	return a.callWithin(a.place.ctx, words...)
}

// callWithin is like call, but fails the call and closes the actor when ctx ends.
func (a *actor) callWithin(ctx context.Context, words ...any) (check.Call, string) {
	call := check.Call{Who: a.name, What: fmt.Sprint(words[0]), Begin: now(), Failed: true}
	if a.id == "" {
		a.opened = call.Begin
	}
	if a.agent.side == foreign {
		var cancel context.CancelFunc
		ctx, cancel = a.place.limitAfterTrouble(ctx, a.opened)
		defer cancel()
	}
	status, result := "ok", ""
	if a.id == "" {
		a.id, a.replies = a.agent.register()
		status, result = a.exchange(ctx, "open", a.place.family, a.place.recipe, a.place.path)
	}
	if status == "ok" {
		call.Begin = now()
		status, result = a.exchange(ctx, words...)
	}
	call.End, call.Failed = now(), status != "ok"
	if call.Failed {
		a.failure.Store(fmt.Sprint(words, " at ", call.End, ": ", status, " ", result))
	}
	if status == "failed" {
		a.place.noteTrouble()
	}
	if status == "broken" {
		a.place.violate(fmt.Sprintf("%s: %v at %v: %s", a.name, words, call.End, result))
	}
	if status == "late" || call.Failed && a.agent.side == foreign {
		a.close()
	}
	return call, result
}

// exchange sends a request and reads its reply. The status is "late" if ctx has ended first.
func (a *actor) exchange(ctx context.Context, words ...any) (status, result string) {
	a.state.Store(fmt.Sprint("in ", words, " since ", now()))
	defer a.state.Store(fmt.Sprint("after ", words))
	a.agent.send(a.id, words...)
	select {
	case reply := <-a.replies:
		status, result, _ = strings.Cut(reply, " ")
		return status, result
	case <-ctx.Done():
		return "late", ""
	}
}

// close interrupts the actor's call, and waits until the agent has closed it. A foreign actor's session ends.
func (a *actor) close() {
	if a.id == "" {
		return
	}
	for status, _ := a.exchange(a.place.ctx, "close"); status != "closed" && a.place.ctx.Err() == nil; {
		select {
		case status = <-a.replies:
		case <-a.place.ctx.Done():
		}
	}
	if a.agent.side == foreign && a.place.ctx.Err() == nil {
		a.place.replaced.Add(1)
	}
	a.agent.replies.Delete(a.id)
	a.id = ""
}

// count counts one hand-over for the actor's side.
func (a *actor) count() { a.place.count[a.agent.side].Add(1) }

// linger waits for a short drawn time, in which others would get in if nothing kept them out.
func (a *actor) linger() { time.Sleep(time.Duration(a.random.Int64N(int64(8 * time.Millisecond)))) }

// number returns the number at an index of a result.
func (a *actor) number(result string, index int) int64 {
	n, err := strconv.ParseInt(append(strings.Fields(result), "", "")[index], 10, 64)
	if err != nil {
		a.place.violate(fmt.Sprintf("%s: the result %q has no number at %d", a.name, result, index))
	}
	return n
}

// agent is a process with actors, in its own network.
type agent struct {
	name    string
	side    side
	machine *harness.Member
	cmd     *exec.Cmd
	input   io.Writer
	lastID  atomic.Int64
	replies sync.Map // the channel of each open actor, by id
}

// startAgent starts a process that is killed at the end of the test. If the test fails, the end of its log is printed.
func startAgent(t *testing.T, machine *harness.Member, name string, s side, command []string) *agent {
	must := func(err error) {
		if err != nil {
			t.Fatalf("start agent %s: %v", name, err)
		}
	}
	log, err := os.Create(filepath.Join(t.TempDir(), name+".log"))
	must(err)
	defer log.Close()
	a := &agent{name: name, side: s, machine: machine, cmd: exec.Command(command[0], command[1:]...)}
	a.cmd.Stderr = log
	a.input, err = a.cmd.StdinPipe()
	must(err)
	output, err := a.cmd.StdoutPipe()
	must(err)
	must(harness.StartBeside(machine, a.cmd))
	var reader sync.WaitGroup
	reader.Go(func() {
		a.readReplies(output)
		if t.Context().Err() == nil {
			t.Errorf("agent %s has ended", name)
		}
	})
	t.Cleanup(func() {
		_ = a.cmd.Process.Kill() // The only possible error is that it has already ended.
		reader.Wait()
		_ = a.cmd.Wait()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("end of the log of %s:\n%s", name, text[max(0, len(text)-4096):])
		}
	})
	return a
}

func (a *agent) register() (id string, replies chan string) {
	// An actor can get a reply, the news that its session has ended, and the reply to close.
	id, replies = strconv.FormatInt(a.lastID.Add(1), 10), make(chan string, 8)
	a.replies.Store(id, replies)
	return id, replies
}

// send writes one line. An error means that the agent has ended, which its reader reports.
func (a *agent) send(id string, words ...any) {
	_, _ = fmt.Fprintln(a.input, append([]any{id}, words...)...)
}

func (a *agent) readReplies(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		id, reply, _ := strings.Cut(lines.Text(), " ")
		if replies, ok := a.replies.Load(id); ok {
			select {
			case replies.(chan string) <- reply:
			default: // Nobody reads it after the run was aborted.
			}
		}
	}
}
