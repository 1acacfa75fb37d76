package browse

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/terminal"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestMain shows times in UTC on each machine.
func TestMain(m *testing.M) {
	time.Local = time.UTC
	m.Run()
}

// user drives a browser in a terminal of 80 x 24. It runs in a bubble of synctest, where no time passes.
type user struct {
	t        *testing.T
	model    tea.Model
	messages chan tea.Msg
	left     bool // the browser has ended
}

// browse runs a test in a new browser.
func browse(t *testing.T, o Options, test func(u *user)) {
	if o.Commands == nil {
		o.Commands = fakeCommands{}
	}
	synctest.Test(t, func(t *testing.T) {
		u := &user{t: t, model: New(t.Context(), o), messages: make(chan tea.Msg, 1000)}
		u.do(u.model.Init())
		u.tell(tea.WindowSizeMsg{Width: 80, Height: 24})
		test(u)
	})
}

// do carries out a command as package tea does.
func (u *user) do(cmd tea.Cmd) {
	if cmd != nil {
		go func() { u.messages <- cmd() }()
	}
}

// quietTime is how long nothing may happen before a test goes on. It is longer than the browser waits before a request,
// and shorter than the time between two readings of a table.
const quietTime = time.Second / 2

// tell sends a message, and waits until nothing happens any more.
func (u *user) tell(msg tea.Msg) {
	for u.messages <- msg; ; {
		select {
		case msg := <-u.messages:
			switch msg := msg.(type) {
			case tea.BatchMsg:
				for _, cmd := range msg {
					u.do(cmd)
				}
			case tea.QuitMsg:
				u.left = true
			default:
				_, cmd := u.model.Update(msg)
				u.do(cmd)
			}
		case <-time.After(quietTime):
			return
		}
	}
}

// wait lets time pass.
func (u *user) wait(span time.Duration) {
	time.Sleep(span)
	u.tell(nil)
}

// press presses keys, which are separated by blanks.
func (u *user) press(keys string) {
	for _, name := range strings.Fields(keys) {
		u.tell(keyPress(name))
	}
}

// keyPress returns the message for a key with this name.
func keyPress(name string) tea.KeyPressMsg {
	key, ctrl := strings.CutPrefix(name, "ctrl+")
	if ctrl {
		return tea.KeyPressMsg{Code: rune(key[0]), Mod: tea.ModCtrl}
	}
	for code, special := range map[rune]string{
		tea.KeyEnter: "enter", tea.KeyEscape: "esc", tea.KeyTab: "tab", tea.KeyBackspace: "backspace",
		tea.KeyUp: "up", tea.KeyDown: "down", tea.KeyLeft: "left", tea.KeyRight: "right", tea.KeySpace: "space",
	} {
		if name == special {
			return tea.KeyPressMsg{Code: code}
		}
	}
	return tea.KeyPressMsg{Code: []rune(name)[0], Text: name}
}

// screen returns the screen without colours.
func (u *user) screen() string {
	u.t.Helper()
	lines := strings.Split(u.model.View().Content, "\n")
	if len(lines) != 24 {
		u.t.Errorf("the screen has %d lines", len(lines))
	}
	var out strings.Builder
	for _, line := range lines {
		if width := ansi.StringWidth(line); width != 80 {
			u.t.Errorf("a line is %d wide: %q", width, line)
		}
		out.WriteString(strings.TrimRight(ansi.Strip(line), " ") + "\n")
	}
	return out.String()
}

// shows compares the screen with a file.
func (u *user) shows(file string) {
	u.t.Helper()
	goldenfile.Compare(u.t, "testdata/"+file+".txt", u.screen(), "Read it as a user who sees this screen.")
}

// services fills a cluster with what many have: settings of services, in znodes and keys.
func services() *fakeCluster {
	f := newFake()
	f.put("/services/payments/config.yaml", "host: db-1\nport: 5432\n")
	f.put("/services/payments/config.yaml", "host: db-1\nport: 5433\npool:\n  size: 20\n")
	f.put("/services/search/config.json", `{"shards":4}`)
	f.put("/配置/数据库", "主机: 数据库一\n端口: 5432\n")
	f.put("key:/registry/pods/default/web-1", "k8s\x00\n\x0c\n\x02v1\x12\x03Pod\xff")
	f.put("key:feature/dark-mode", "on")
	return f
}

// TestTree: the user opens folders and sees values, with the keys of vim and with arrows.
func TestTree(t *testing.T) {
	browse(t, Options{Cluster: services()}, func(u *user) {
		u.shows("tree")
		u.press("j enter j l l")
		u.shows("tree_value")
		u.press("h h h h k")
		u.shows("tree")
		u.press("G l")
		u.shows("tree_keys")
		u.press("?")
		u.shows("help")
		u.press("q q")
		if !u.left {
			t.Error("q does not leave the browser")
		}
	})
}

// TestStart: the browser begins at the item that the user names, and opens what is above it.
func TestStart(t *testing.T) {
	browse(t, Options{Cluster: services(), Start: api.Name{Key: "/registry/pods/default/web-1"}}, func(u *user) {
		u.shows("binary")
	})
}

// TestSearch: while the user types, the browser shows what it finds. Enter goes there, and n to the next one.
func TestSearch(t *testing.T) {
	browse(t, Options{Cluster: services()}, func(u *user) {
		u.press("/ c o n f i g")
		u.shows("search")
		u.press("enter n")
		u.shows("search_next")
		u.press("/ x x")
		u.shows("search_nothing")
		u.press("esc N N")
		u.shows("search_next")
	})
}

// TestHistory: the user sees what a change has changed, and takes it back after a question that names the cluster.
func TestHistory(t *testing.T) {
	f := services()
	browse(t, Options{Cluster: f, Commands: fakeCommands{}, Start: api.Name{Path: "/services/payments/config.yaml"}}, func(u *user) {
		u.press("d")
		u.shows("diff")
		u.press("q tab u")
		u.shows("undo")
		u.press("n")
		if value := *f.items["/services/payments/config.yaml"].Text; !strings.Contains(value, "5433") {
			t.Errorf("the value was changed without consent: %q", value)
		}
		u.press("u y")
		u.shows("undone")
	})
}

func TestUndoBesideAWriter(t *testing.T) {
	for _, c := range []struct{ broken, keys, want string }{{"watch", "", "three"}, {"", "tab", "one"}} {
		f := services()
		f.put("/k", "one")
		f.put("/k", "two")
		f.broken, f.problem = c.broken, api.Problem{Error: "denied", Code: "permission-denied"}
		browse(t, Options{Cluster: f, Commands: fakeCommands{}, Start: api.Name{Path: "/k"}}, func(u *user) {
			u.press(c.keys)
			f.put("/k", "three")
			f.put("/k", "four")
			u.wait(time.Second)
			if u.press("u y"); *f.items["/k"].Text != c.want {
				t.Errorf("%+v: got %s", c, *f.items["/k"].Text)
			}
		})
	}
}

// TestLiveChanges: what others change is shown at once and marked, and what they remove stays for a while.
func TestLiveChanges(t *testing.T) {
	f := services()
	browse(t, Options{Cluster: f, Start: api.Name{Path: "/services/payments/config.yaml"}}, func(u *user) {
		f.put("/services/payments/config.yaml", "host: db-2\n")
		f.put("/services/payments/new.yaml", "a: 1\n")
		f.put("/services/search/new.json", "{}")
		f.put("key:feature/beta", "on")
		u.wait(0)
		u.shows("live")
		f.remove("/services/payments/new.yaml")
		u.wait(markTime / 2)
		u.shows("live_removed")
		u.wait(markTime)
		u.shows("live_later")
	})
}

// TestViews: sessions, locks, leases and the log are views that the user opens by name.
func TestViews(t *testing.T) {
	f := services()
	f.put("/locks/job/_c_1-lock-0000000001", "10.0.0.11")
	browse(t, Options{Cluster: f, Commands: fakeCommands{}}, func(u *user) {
		u.press(": s e s s enter")
		u.shows("sessions")
		u.press("enter")
		u.shows("session")
		u.press("q q : l o c k s enter")
		u.shows("locks")
		u.press("enter")
		u.shows("lock")
		u.press(": l e a s e s enter")
		u.shows("leases")
		u.press("q g : l o g enter")
		u.shows("log")
		u.press("q : x enter")
		u.shows("unknown")
	})
}

// TestClusterWithoutHistory: the reason stands where the history would be, and everything else works.
func TestClusterWithoutHistory(t *testing.T) {
	f := services()
	f.broken, f.problem = "log", api.Problem{Error: "a ZooKeeper has no history: only okapi remembers what was there", Code: "no-history"}
	browse(t, Options{Cluster: f, Start: api.Name{Path: "/services/payments/config.yaml"}}, func(u *user) {
		u.press("u")
		u.shows("no_history")
	})
}

func TestReloadKeepsTheRowOfAnError(t *testing.T) {
	f := services()
	f.broken, f.problem = "items", api.Problem{Error: "no such items", Code: "not-okapi"}
	browse(t, Options{Cluster: f}, func(u *user) {
		u.model.Update(keyPress("R")) // The answer has not come yet.
		if screen := u.screen(); !strings.Contains(screen, "no such items") {
			t.Error(screen)
		}
	})
}

// TestNothingControlsTheScreen: names, values, users, sessions and errors of the cluster only appear as text, in all
// views.
func TestNothingControlsTheScreen(t *testing.T) {
	const hostile = "evil\x1b]0;title\x07\x1b[35m\r\x1b[9A\u202e\u009b2J"
	f := newFake()
	f.put("/"+hostile+"/a", hostile)
	f.put("/"+hostile+"/a", hostile+"\xff\x00")
	for _, it := range f.items {
		it.Kind, it.By, it.Owner, it.ACL = hostile, hostile, hostile, []api.ACL{{Perms: hostile, Scheme: hostile, ID: hostile}}
	}
	for i := range f.changes {
		f.changes[i].By, f.changes[i].What = hostile, hostile
	}
	browse(t, Options{Cluster: f, Commands: hostileCommands{text: hostile}, Start: api.Name{Path: "/" + hostile + "/a"}}, func(u *user) {
		check := func(keys string) {
			u.press(keys)
			shown := styleCodes.ReplaceAllString(u.model.View().Content, "")
			for line := range strings.SplitSeq(shown, "\n") {
				if terminal.Safe(line) != line {
					t.Errorf("after %q a line has %q", keys, line)
				}
			}
			if strings.Contains(u.model.View().Content, "\x1b[35m") {
				t.Errorf("after %q the cluster has changed the colour", keys)
			}
		}
		for _, keys := range []string{"k", "j", "enter", "q", "s", "q", "tab", "d", "q", "esc", "/ e v i l", "esc", ": s e s s enter", "enter", "q q", ": l o c k s enter", "q", ": l e a s e s enter", "q", ": l o g enter", "q"} {
			check(keys)
		}
		f.broken, f.problem = "item", api.Problem{Error: hostile, Code: hostile}
		check("k j")
	})
}

// hostileCommands answer with the same text everywhere. As the real ones, they make texts of several lines safe.
type hostileCommands struct {
	fakeCommands
	text string
}

// Sessions implements Commands.
func (c hostileCommands) Sessions(context.Context) ([]api.Session, error) {
	return []api.Session{{ID: c.text, Connection: &api.Connection{Member: c.text, Address: c.text, Identities: []string{c.text}}}}, nil
}

// Diff implements Commands.
func (c hostileCommands) Diff(*api.Difference) string { return terminal.Safe(c.text) }
