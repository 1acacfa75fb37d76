package tool

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
	"github.com/okapi-kv/okapi/internal/testkit/terminaltest"
)

// seen closes the program's end, and returns what the user has seen.
func seen(t *testing.T, person, program *os.File) string {
	t.Helper()
	program.Close()
	var all bytes.Buffer
	_, _ = all.ReadFrom(person) // It ends with an error, because the other end is closed.
	return strings.ReplaceAll(all.String(), "\r\n", "\n")
}

// TestConsent: nobody destroys data by mistake. A terminal user is asked, and a script needs --yes. If everything would
// be removed, the name must be typed.
func TestConsent(t *testing.T) {
	for _, c := range []struct{ flag, typed, want, wantAll string }{
		{"--yes", "", "", "this will remove /: if you mean that, write --yes=/"},
		{"--yes=/", "", "--yes=/: write --yes alone", ""},
		{"--yes=false", "y\n", "", "nothing was changed"},
		{"", "", "this will remove /: add --yes, as", "this will remove /: add --yes=/, as"},
		{"", "y\n", "", "nothing was changed"},
		{"", "YES\n", "", "nothing was changed"},
		{"", "\n", "nothing was changed", "nothing was changed"},
		{"", "\x04", "nothing was changed", "nothing was changed"},
		{"", "/\n", "nothing was changed", ""},
	} {
		for _, all := range []bool{false, true} {
			cmd := &cobra.Command{}
			asked := newNamedConfirmation(cmd)
			if err := cmd.ParseFlags(strings.Fields(c.flag)); err != nil {
				t.Fatal(err)
			}
			cmd.SetIn(new(bytes.Buffer))
			if c.typed != "" {
				person, program := terminaltest.Open(t)
				if _, err := person.WriteString(c.typed); err != nil {
					t.Fatal(err)
				}
				cmd.SetIn(program)
				cmd.SetErr(program)
			}
			want, err := c.want, error(nil)
			if all {
				want, err = c.wantAll, asked.askByName(t.Context(), "remove /", "/")
			} else {
				err = asked.ask(t.Context(), "remove /")
			}
			if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%q, typed %q, everything %v: %v, want %q", c.flag, c.typed, all, err, want)
			}
		}
	}
}

// TestRiskIsConfirmed: at a terminal, the user sees the risk and decides. Elsewhere it is a warning, so scripts go on.
func TestRiskIsConfirmed(t *testing.T) {
	for _, c := range []struct{ flag, typed, sees, err string }{
		{"", "n\n", "It is used.\nRemove n1? [y/N] ", "nothing was changed"},
		{"", "y\n", "It is used.\nRemove n1? [y/N] ", ""},
		{"--yes", "", "", ""},
		{"", "", "warning: It is used.\n", ""},
	} {
		cmd, errs := &cobra.Command{}, new(bytes.Buffer)
		consent := newConfirmation(cmd)
		if err := cmd.ParseFlags(strings.Fields(c.flag)); err != nil {
			t.Fatal(err)
		}
		cmd.SetIn(new(bytes.Buffer))
		cmd.SetErr(errs)
		sees := errs.String
		if c.typed != "" {
			person, program := terminaltest.Open(t)
			if _, err := person.WriteString(c.typed); err != nil {
				t.Fatal(err)
			}
			cmd.SetIn(program)
			cmd.SetErr(program)
			sees = func() string { return seen(t, person, program) }
		}
		err := consent.AskOrWarn(t.Context(), "It is used.", "remove n1")
		if got := sees(); got != c.sees || (err == nil) != (c.err == "") || err != nil && err.Error() != c.err {
			t.Errorf("%q, typed %q: %v, and the user sees %q, want %q", c.flag, c.typed, err, got, c.sees)
		}
	}
}

// TestConsentIsInterrupted: Ctrl-C instead of an answer ends the context of the command.
func TestConsentIsInterrupted(t *testing.T) {
	_, program := terminaltest.Open(t)
	cmd := &cobra.Command{}
	cmd.SetIn(program)
	cmd.SetErr(program)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if err := newNamedConfirmation(cmd).ask(ctx, "remove /app"); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
}

// TestConsentInOwnSession: a question does not take the terminal over if okapi is the first process of a session, as
// after setsid. Otherwise the process would be killed when the terminal closes.
func TestConsentInOwnSession(t *testing.T) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestConsent$")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestTerminal: progress uses one line of a terminal, which is removed at the end. Colours need a terminal, and can be
// turned off.
func TestTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	person, program := terminaltest.Open(t)
	out := terminal.New(program)
	p := newProgress(out, "restored")
	p.at(5, 20) // too early
	p.next = p.began
	p.at(5, 20)
	p.at(6, 20) // again too early
	p.end()
	watched, kept := session{out: out}, session{out: new(bytes.Buffer)}
	fmt.Fprint(out, watched.paint(red, "gone"), kept.paint(red, "plain"))
	t.Setenv("NO_COLOR", "1")
	fmt.Fprint(out, watched.paint(red, "plain"))
	if got, want := seen(t, person, program), "\rrestored 5 of 20 (25 %), 0s left\x1b[K\r\x1b[K\x1b[31mgone\x1b[0mplainplain"; got != want {
		t.Errorf("the terminal has %q, want %q", got, want)
	}
	quiet := newProgress(new(bytes.Buffer), "restored")
	quiet.next = quiet.began
	if quiet.at(5, 20); quiet.shown {
		t.Error("a file got lines about progress")
	}
}

// TestQuestion: the user sees what will be removed, and can answer no.
func TestQuestion(t *testing.T) {
	endpoint := serveMember(t)
	tell(t, endpoint, []story{{"put /app/a 1", "created /app/a\n"}})
	undone := "" // the command that restores what was removed
	for _, c := range []struct{ line, answer, sees, left string }{
		{"rm -r /app", "n", "Remove /app and 1 znode below it, in the cluster at ENDPOINT? [y/N] ", "1"},
		{"rm -r /app", "y", "Remove /app and 1 znode below it, in the cluster at ENDPOINT? [y/N] ", "error: "},
		{"", "y", "  create  /app\n  create  /app/a\nRestore /app (2 created), in the cluster at ENDPOINT? [y/N] ", "1"},
		{"rm -r /", "y", "This will remove everything: 2 znodes, in the cluster at ENDPOINT.\nType / to go on: ", "1"},
		{"mv /app /new", "y", "Move /app and 1 znode below it to /new, in the cluster at ENDPOINT? [y/N] ", "error: "},
	} {
		person, program := terminaltest.Open(t)
		if _, err := person.WriteString(c.answer + "\n"); err != nil {
			t.Fatal(err)
		}
		line := strings.Fields(c.line)
		if c.line == "" {
			line = strings.Fields(undone)
		}
		var out bytes.Buffer
		err := streams{in: program, out: &out, errs: program}.okapi(t.Context(), endpoint, line...)
		if c.line == "rm -r /app" && c.answer == "y" {
			undone = undo(t, out.String())
		}
		if sees := strings.ReplaceAll(seen(t, person, program), endpoint, "ENDPOINT"); strings.Split(sees, "to undo this")[0] != c.sees {
			t.Errorf("okapi %s: %v, and a person sees %q, want %q", c.line, err, sees, c.sees)
		}
		tell(t, endpoint, []story{{"get /app/a", c.left}})
	}
}

// TestAtTerminal types answers in advance, and compares with testdata/terminal.txt what a terminal shows.
// Each line of the file is quoted.
func TestAtTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	member, file := newScripted(t), filepath.Join(t.TempDir(), "app.jsonl")
	plan, items, names := lines{}, lines{node("/app", api.Persistent, "")}, lines{}
	var text strings.Builder
	if err := json.NewEncoder(&text).Encode(items[0]); err != nil {
		t.Fatal(err)
	}
	for i := range 22 {
		name := fmt.Sprintf("/app/%02d", i)
		plan, items, names = append(plan, made(node(name, api.Persistent, ""))), append(items, node(name, api.Persistent, "old")), append(names, node(name, api.Persistent, ""))
		if err := json.NewEncoder(&text).Encode(node(name, api.Persistent, "new")); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	difference := api.Difference{Name: api.Name{Path: "/a"}, What: api.Set, Was: node("/a", api.Persistent, "x\n\told\n"), Is: node("/a", api.Persistent, "x\n\x1b[2Jnew\n")}
	var out strings.Builder
	for _, c := range []struct {
		line, answer string
		width        uint16
		answers      []any
	}{
		{"get /a", "", 0, []any{node("/a", api.Persistent, "x")}},
		{"get /a", "", 0, []any{node("/a", api.Persistent, "x\n")}},
		{"get /a", "", 0, []any{node("/a", api.Persistent, "")}},
		{"ls /app", "", 0, []any{names}},
		{"ls /app", "", 21, []any{names}},
		{"ls /app -r --limit 1", "", 0, []any{names[:1]}},
		{"diff /a --from 5", "", 0, []any{lines{difference}}},
		{"restore /app -r --before 9", "y", 0, []any{append(plan, progressed(api.Progress{Created: 22, Done: true, From: 9})), lines{progressed(api.Progress{Created: 22, Done: true, From: 9})}}},
		{"restore /app -r --before 9", "no", 0, []any{append(plan, progressed(api.Progress{Created: 22, Done: true, From: 9}))}},
		{"import " + file, "yes", 0, []any{items[:8], items[8:], edited}},
		{"import " + file, "\x04", 0, []any{items[:8], items[8:]}},
	} {
		person, program := terminaltest.Open(t)
		if err := unix.IoctlSetWinsize(int(program.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: c.width, Row: 24}); err != nil {
			t.Fatal(err)
		}
		typed := strings.TrimSuffix(c.answer+"\n", "\x04\n")
		if c.answer == "" {
			typed = ""
		}
		if _, err := person.WriteString(typed); err != nil {
			t.Fatal(err)
		}
		if c.answer == "\x04" {
			if _, err := person.WriteString(c.answer); err != nil { // the end of the input
				t.Fatal(err)
			}
		}
		member.answers = c.answers
		member.requests.Reset()
		err := streams{in: program, out: program, errs: program}.okapi(t.Context(), member.URL, strings.Fields(c.line)...)
		fmt.Fprintf(&out, "$ okapi %s\n%s", strings.ReplaceAll(c.line, file, "FILE"), member.requests.String())
		for line := range strings.Lines(strings.ReplaceAll(seen(t, person, program), member.URL, "http://m")) {
			fmt.Fprintf(&out, "%q\n", line)
		}
		if err != nil {
			fmt.Fprintln(&out, err)
		}
	}
	goldenfile.Compare(t, "testdata/terminal.txt", out.String(), "Read it as a user who sits at the terminal.")
}

// TestStatusAgain: with --watch, status clears the screen, looks again after each such time, and ends with Ctrl-C.
func TestStatusAgain(t *testing.T) {
	t.Setenv("NO_COLOR", "1")
	members := newCrew(t, 1)
	person, program := terminaltest.Open(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan error, 1)
	go func() {
		ended <- streams{out: program, errs: program}.okapi(ctx, members.urls[0], "status", "--watch=1ms")
	}()
	lines, looks := bufio.NewScanner(person), 0
	for looks < 3 && lines.Scan() {
		if strings.HasPrefix(lines.Text(), "\x1b[H\x1b[2JHealthy") {
			looks++
		}
	}
	interrupt()
	go func() { _, _ = io.Copy(io.Discard, person) }() // until the terminal closes
	if err := <-ended; err != nil || looks != 3 {
		t.Errorf("it has looked %d times, want 3 (%v, %v)", looks, lines.Err(), err)
	}
}
