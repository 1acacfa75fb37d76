package harness

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// clientTimeout is the time limit for one run of a client. It is longer than that of okapi's own commands, which say
// why they end.
const clientTimeout = waittest.Deadline

// RequireClients skips the test if a client is missing. With EnvRequireClients it fails the test instead.
func RequireClients(t testing.TB, tools Tools) {
	t.Helper()
	missing := ""
	if tools.Etcdctl == "" {
		missing += "no etcdctl: " + tools.MissingEtcdctl + "\n"
	}
	if tools.ZKCli == "" {
		missing += "no zkCli.sh: " + tools.MissingZKCli + "\n"
	}
	skipFor(t, EnvRequireClients, missing)
}

// KazooPython returns a Python that has kazoo. Without one, it skips or fails the test, as RequireClients does.
func KazooPython(t testing.TB) string {
	t.Helper()
	for _, python := range []string{os.Getenv("OKAPI_PYTHON"), "/usr/bin/python3", "python3"} {
		if python != "" && exec.Command(python, "-c", "import kazoo").Run() == nil {
			return python
		}
	}
	skipFor(t, EnvRequireClients, "no kazoo: apt-get install python3-kazoo")
	return ""
}

// RequireEtcd skips or fails the test if the real etcd is missing, as RequireClients does.
func RequireEtcd(t testing.TB, tools Tools) {
	t.Helper()
	if tools.Etcd == "" {
		skipFor(t, EnvRequireClients, "no etcd to compare with: "+tools.MissingEtcd)
	}
}

// skipFor skips the test because something is missing, or fails it if the environment variable required is "1". If
// missing is "", it does nothing.
func skipFor(t testing.TB, required, missing string) {
	t.Helper()
	if missing == "" {
		return
	}
	if os.Getenv(required) == "1" {
		t.Fatal(missing)
	}
	t.Skip("skipped: " + missing)
}

// Answer is the output of a client.
type Answer struct {
	// Out is the answer itself, without messages about the connection and without spaces at the ends.
	Out string
	// Messages are errors and confirmations.
	Messages string
	// Status is its exit status; 0 for success.
	Status int
}

// Failed returns whether the client reports a failure.
func (a Answer) Failed() bool { return a.Status != 0 }

// String formats the answer for a test failure.
func (a Answer) String() string {
	return fmt.Sprintf("status %d, out %q, messages %q", a.Status, a.Out, a.Messages)
}

// RunEtcdctl runs etcdctl against one member. input is its standard input; only txn reads it.
func (tools Tools) RunEtcdctl(t testing.TB, m *Member, input string, args ...string) Answer {
	t.Helper()
	timeouts := []string{"--command-timeout=50s", "--dial-timeout=50s"} // Together they are less than clientTimeout.
	answer := run(t, input, tools.Etcdctl, slices.Concat(EtcdctlFlags(m), timeouts, args)...)
	answer.Out = strings.TrimSpace(answer.Out)
	return answer
}

// RunOkapi runs a command of okapi that ends by itself.
func (tools Tools) RunOkapi(t testing.TB, args ...string) Answer {
	t.Helper()
	return run(t, "", tools.Okapi, args...)
}

// Bootstrap makes a member found its cluster without the members that are missing, with the command that the member's
// log shows.
func (tools Tools) Bootstrap(t testing.TB, m *Member) {
	t.Helper()
	waittest.Eventually(t, m.Name+" waits for missing members", func() string {
		_, command, found := strings.Cut(m.Logged("okapi bootstrap "), "okapi ")
		if !found {
			return "its log ends with " + m.LogTail()
		}
		command, _, _ = strings.Cut(command, `"`)
		if answer := tools.RunOkapi(t, strings.Fields(command)...); answer.Failed() && m.Logged("a new cluster without those") == "" {
			return answer.String()
		}
		return ""
	})
}

// RunEtcdutl runs etcd's tool for files.
func (tools Tools) RunEtcdutl(t testing.TB, args ...string) Answer {
	t.Helper()
	return run(t, "", tools.Etcdutl, args...)
}

// RunZKCli runs one command of zkCli.sh, in a new session at one member.
func (tools Tools) RunZKCli(t testing.TB, m *Member, args ...string) Answer {
	t.Helper()
	const quickStart = "CLIENT_JVMFLAGS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData"
	answer := run(t, "", "env", append([]string{quickStart, tools.ZKCli, "-server", m.ZooKeeper}, args...)...)
	answer.Out = withoutEvents(answer.Out)
	answer.Messages = withoutLines(answer.Messages, "SLF4J:", "log4j:")
	return answer
}

// run runs a client to its end.
func run(t testing.TB, input, name string, args ...string) Answer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clientTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	var out, messages bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &messages
	// Programs that the client has started (java) may keep the pipes open.
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	if ctx.Err() != nil {
		t.Fatalf("%s %s: no answer within %v\n%s%s", name, strings.Join(args, " "), clientTimeout, &out, &messages)
	}
	if cmd.ProcessState == nil {
		t.Fatalf("run %s: %v", name, err)
	}
	return Answer{Out: out.String(), Messages: strings.TrimSpace(messages.String()), Status: cmd.ProcessState.ExitCode()}
}

// events matches what zkCli.sh prints about its connection. Another thread prints that, so it may be before, after or
// between the lines of an answer, or inside a line that is printed in parts, such as a list of children. Each message
// has line breaks around it, which are removed too.
var events = regexp.MustCompile(`(?m)^Connecting to .*$|\n?WATCHER::\n?|\n?WatchedEvent state:\w+ type:None path:null( zxid: -?\d+)?\n?`)

// withoutEvents removes those messages, and empty lines.
func withoutEvents(out string) string {
	var lines []string
	for line := range strings.SplitSeq(events.ReplaceAllString(out, ""), "\n") {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, line)
		}
	}
	return strings.TrimSpace(strings.Join(lines, "\n"))
}

// withoutLines removes the lines that begin with one of the prefixes.
func withoutLines(text string, prefixes ...string) string {
	var out []string
	for line := range strings.SplitSeq(text, "\n") {
		if !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(line, p) }) {
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n")
}

// RunTests runs tests of another package of the project, with flags that name a server. It fails if they fail.
func RunTests(t testing.TB, pkg, tests string, flags ...string) {
	t.Helper()
	root, err := ProjectRoot()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", append([]string{"test", pkg, "-run", "^" + tests + "$", "-count=1", "-v"}, flags...)...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile("(?m)^--- PASS: "+tests+" ").Match(out) {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	t.Logf("%s", out)
}
