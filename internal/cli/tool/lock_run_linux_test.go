package tool

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// startScript starts a shell script that prints a line when it is ready. output returns the rest of what it prints,
// once it has ended.
func startScript(t *testing.T, script string) (c child, ended chan error, output func() string) {
	t.Helper()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdout = write
	c = newChild(cmd)
	started, ended := make(chan error, 1), make(chan error, 1)
	go runChild(cmd, started, ended)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	write.Close()
	t.Cleanup(func() { read.Close() })
	lines := bufio.NewReader(read)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return c, ended, func() string {
		rest, _ := io.ReadAll(lines) // The test compares it.
		return string(rest)
	}
}

// TestCommandEndsWithLock: if the lock is lost or may be lost soon, the command gets SIGTERM, and SIGKILL after the
// grace period or when others may get the lock. As long as the lock is certain, the command goes on.
func TestCommandEndsWithLock(t *testing.T) {
	const (
		polite   = `trap 'echo asked; exit 3' TERM; trap 'echo told; exit 4' USR1; echo ready; while :; do sleep 0.01; done`
		stubborn = `trap '' TERM; echo ready; while :; do sleep 0.01; done`
		silence  = "no member has answered for long, so the lock may be lost: the command is ended\n"
	)
	for _, c := range []struct {
		what, script string
		grace, sure  time.Duration // sure is how long the lock is kept for certain, besides the reserve.
		lost         error
		says, prints string
		status       int
	}{
		{"lost", polite, time.Minute, time.Hour, client.ErrLost, "the lock is lost: the command is ended\n", "asked\n", statusLost},
		{"lost, and the command does not end", stubborn, time.Millisecond, time.Hour, client.ErrLost, "the lock is lost: the command is ended\n", "", statusLost},
		{"no answer for long", polite, time.Minute, time.Minute - 1, nil, silence, "asked\n", statusLost},
		{"others may get it", stubborn, time.Minute, 0, nil, silence, "", statusLost},
		{"certain for just long enough", polite, time.Minute, time.Minute, nil, "", "told\n", 4},
	} {
		running, ended, output := startScript(t, c.script)
		h := lockFlags{ttl: 16 * time.Hour, grace: c.grace}
		p := new(client.Client).Queue(api.LockRequest{}, func() time.Duration { return -c.sure - h.ttl/16 })
		on := events{make(chan os.Signal, 1), ended, make(chan error, 1)}
		switch {
		case c.lost != nil:
			on.lost <- c.lost
		case c.says == "":
			on.signals <- syscall.SIGUSR1
		}
		var errs strings.Builder
		err, own := h.watch(&session{errs: &errs}, p, running, on), exitError{}
		if got := output(); !errors.As(err, &own) || own.status != c.status || errs.String() != c.says || got != c.prints {
			t.Errorf("%s: %v, want status %d; it says %q, want %q; the command prints %q, want %q", c.what, err, c.status, &errs, c.says, got, c.prints)
		}
	}
}

// TestKeysOfTerminal: at a terminal, the system sends the signals of Ctrl-C and Ctrl-\ to the command. It must not get
// them twice. Other signals are passed on.
func TestKeysOfTerminal(t *testing.T) {
	const script = `trap 'echo int' INT; trap 'echo quit' QUIT; trap 'echo usr1; exit 3' USR1; echo ready; while :; do sleep 0.01; done`
	running, ended, output := startScript(t, script)
	running.alone = true
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGUSR1} {
		running.forward(s)
	}
	if err, got := <-ended, output(); err == nil || got != "usr1\n" {
		t.Errorf("the command prints %q and ends with %v, want SIGUSR1 alone", got, err)
	}
}

// TestWaitForLock: a command that waits says once who holds the lock. If its place is lost meanwhile, it takes a new
// one. If the lock cannot be released at the end, it says when others get it.
func TestWaitForLock(t *testing.T) {
	for _, c := range []struct{ line, says string }{
		{"lock --as me /l -- sh -c", "waiting for /l, which session or lease 51 holds\nthe lock is free only after 15s: not now\n"},
		{"elect --as me /l -- sh -c", "session or lease 51 leads\nann leads\nme leads\nthe lock is free only after 15s: not now\n"},
	} {
		var got []api.LockRequest
		member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var turn api.LockRequest
			if err := json.NewDecoder(r.Body).Decode(&turn); err != nil {
				return // It only asks whether the member answers.
			}
			refuse := func(p api.Problem) {
				w.WriteHeader(http.StatusConflict)
				_ = json.NewEncoder(w).Encode(p) // The client notices an error.
			}
			position := func(first, owner, label string) {
				place := api.Contender{Name: api.Name{Path: "/l/2"}, Holds: label == "me", Token: 7}
				_ = json.NewEncoder(w).Encode(api.LockPosition{Place: place, First: api.Contender{Name: api.Name{Path: first}, Owner: owner, Label: label}})
			}
			if turn.Leave {
				refuse(api.Problem{Error: "not now", Code: "no-auth"})
				return
			}
			switch got = append(got, turn); len(got) {
			case 1:
				position("/l/0", "51", "")
			case 2:
				position("/l/1", "52", "ann")
			case 3:
				refuse(api.Problem{Error: "it is gone", Code: api.CodeLost})
			case 4:
				position("/l/2", "53", "me")
			default:
				<-r.Context().Done() // It holds the lock, and nothing changes.
			}
		}))
		var out, errs strings.Builder
		err := streams{out: &out, errs: &errs}.okapi(t.Context(), member.URL, append(strings.Fields(c.line), "echo $OKAPI_LOCK $OKAPI_LOCK_PLACE $OKAPI_FENCING_TOKEN")...)
		member.CloseClientConnections()
		member.Close()
		if err != nil || out.String() != "/l /l/2 7\n" || errs.String() != c.says {
			t.Errorf("%s: %v; the command prints %q; it says %q, want %q", c.line, err, &out, &errs, c.says)
		}
		if len(got) < 4 || !got[0].Begin || got[1].Begin || !got[3].Begin || got[3].Owner == got[0].Owner || got[0].Label != "me" || got[0].TTLMS != 15_000 || got[0].Elects != strings.HasPrefix(c.line, "elect") {
			t.Errorf("%s: the requests are %+v", c.line, got)
		}
	}
}

// TestStatusOfCommand: lock ends with the status of its command, in the way of shells.
func TestStatusOfCommand(t *testing.T) {
	for script, want := range map[string]int{"true": 0, "exit 3": 3, "kill -TERM $$": 143} {
		err, own := statusOf(exec.Command("sh", "-c", script).Run(), false), exitError{}
		if errors.As(err, &own); own.status != want || (err == nil) != (want == 0) {
			t.Errorf("%s: %v, status %d, want %d", script, err, own.status, want)
		}
	}
}
