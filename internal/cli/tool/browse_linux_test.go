package tool

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// watched is what a terminal has got so far.
type watched struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

// await waits until the terminal has got a text, and then forgets what came before.
func (w *watched) await(t *testing.T, text string) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("the terminal shows %q", text), func() string {
		w.mu.Lock()
		defer w.mu.Unlock()
		if got := w.text.String(); !strings.Contains(got, text) {
			return fmt.Sprintf("it shows %q", got)
		}
		w.text.Reset()
		return ""
	})
}

// TestBrowse: at a real terminal and with a real member, the user sees a value, undoes a change and edits the value.
// Elsewhere the command names another one.
func TestBrowse(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("VISUAL", "echo 'port: 9999' >")
	endpoint := serveMember(t)
	tell(t, endpoint, []story{
		{"put /app/config one", "created /app/config\n"}, {"put /app/config two", "changed /app/config\n"},
		{"browse", "error: browse needs a terminal: okapi tree prints what is there"},
	})
	browseAt(t, endpoint, "/app/config", []browseStep{
		{"set", "d"}, // The root is shown first, and has a history too, but without this change.
		{"+two", "q"}, {"History", "u"}, {"[y/N]", "y"}, {"restored /app/config: 1 changed", "e"},
		{"changed /app/config", "q"},
	})
	tell(t, endpoint, []story{{"get /app/config", "port: 9999"}})
}

func TestBrowseUndoesOneKey(t *testing.T) {
	t.Setenv("TERM", "xterm")
	endpoint := serveMember(t)
	putKeys(t, endpoint, "svc=first", "svc/a=old")
	tell(t, endpoint, []story{{"rm key:svc", "removed …"}})
	putKeys(t, endpoint, "svc=second", "svc/a=new", "svc/b=new")
	browseAt(t, endpoint, "key:svc", []browseStep{{"delete", "\tju"}, {"[y/N]", "y"}, {"restored key:svc: 1 changed", "\tq"}})
	tell(t, endpoint, []story{{"get key:svc", "first"}, {"get key:svc/a", "new"}, {"get key:svc/b", "new"}})
}

// browseStep is what a user waits for, and then types.
type browseStep struct{ sees, types string }

func browseAt(t *testing.T, endpoint, name string, steps []browseStep) {
	t.Helper()
	person, program := terminaltest.Open(t)
	if err := unix.IoctlSetWinsize(int(program.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}); err != nil {
		t.Fatal(err)
	}
	screen, ended := new(watched), make(chan error, 1)
	go func() { _, _ = person.WriteTo(screen) }()
	go func() {
		ended <- streams{in: program, out: program, errs: program}.okapi(t.Context(), endpoint, "browse", name)
	}()
	for _, step := range steps {
		screen.await(t, step.sees)
		if _, err := person.WriteString(step.types); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-ended; err != nil {
		t.Error("browse ends with", err)
	}
}
