//go:build linux

package registries

import (
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/test/harness"
)

// driver is a program that calls a client library. It reads one command a line, with tabs between the fields:
//
//	connect SERVERS USER PASSWORD NAMESPACE GROUP    for later commands; earlier clients stay connected
//	register|deregister|batch SERVICE INSTANCE...
//	list|subscribe SERVICE
//	services -
//	publish DATAID CONTENT
//	cas DATAID CONTENT MD5
//	get|remove|listen DATAID
//	go-zero COMMAND...                               see godriver/gozero.go
//
// For each it prints "@result", and then true, false, an error or what was found. Subscribers and listeners print
// "@SERVICE" or "@DATAID", and what they got. All other output is the library's log.
type driver struct {
	*harness.Process
	library string
	input   io.Writer
	calls   int
}

// The client libraries.
const (
	java1, java2, java3 = "java-1", "java-2", "java-3"
	python, golang      = "python", "go"
)

// startDriver starts a client of the default namespace and group.
func (c *cluster) startDriver(t *testing.T, library string) *driver {
	t.Helper()
	d := newDriver(t, c.machine, library, c.driverCommand(t, library))
	d.do(t, "connect", c.servers, user, password, "", defaultGroup)
	return d
}

func newDriver(t *testing.T, machine *harness.Member, library string, cmd *exec.Cmd) *driver {
	t.Helper()
	cmd.Env = append(cmd.Env, environment()...)
	input, err := cmd.StdinPipe()
	must(t, err)
	d := &driver{Process: harness.StartProcess(t, machine, cmd), library: library, input: input}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("end of the output of %s:\n%s", library, d.Tail())
		}
	})
	return d
}

func (c *cluster) driverCommand(t *testing.T, library string) *exec.Cmd {
	t.Helper()
	switch library {
	case golang:
		return exec.Command(goDriver)
	case python:
		script, err := filepath.Abs("drivers/driver.py")
		must(t, err)
		cmd := exec.Command("python3", "-B", script)
		cmd.Env = []string{"PYTHONPATH=" + harness.RequirePackages(t, "nacos")}
		return cmd
	}
	if c.classes == "" { // They run with all versions, because the JVM links a method at its first call.
		c.classes = harness.CompileJava(t, "nacos-2", "drivers/org/acme/Driver.java")
	}
	return c.classes.Command(t, strings.Replace(library, "java", "nacos", 1), quietJava, "org.acme.Driver")
}

const quietJava = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"

// call returns the result of a command.
func (d *driver) call(t *testing.T, command ...string) string {
	t.Helper()
	_, err := fmt.Fprintln(d.input, strings.Join(command, "\t"))
	must(t, err)
	d.calls++
	d.Await(t, func() string {
		if len(d.reports("result")) < d.calls {
			return d.library + " has no result for " + command[0]
		}
		return ""
	})
	return d.reports("result")[d.calls-1]
}

// expect checks the result of a command.
func (d *driver) expect(t *testing.T, want string, command ...string) {
	t.Helper()
	if got := d.call(t, command...); got != want {
		t.Fatalf("%s: %q: got %q, want %q", d.library, command[:2], got, want)
	}
}

func (d *driver) do(t *testing.T, command ...string) {
	t.Helper()
	d.expect(t, "true", command...)
}

// expectRefusal accepts false and an error. The libraries differ in that.
func (d *driver) expectRefusal(t *testing.T, command ...string) {
	t.Helper()
	got := d.call(t, command...)
	if t.Logf("%s: %s: %s", d.library, command[0], got); got != "false" && !strings.HasPrefix(got, "error ") {
		t.Errorf("%s: %q: got %q, want a refusal", d.library, command, got)
	}
}

// awaitList waits until the client lists exactly these instances. Go's client lists from its cache.
func (d *driver) awaitList(t *testing.T, service string, want ...string) {
	t.Helper()
	d.Await(t, func() string { return d.differs(d.call(t, "list", service), want) })
}

// awaitEvent waits until the last event of a subscriber or listener has exactly these items.
func (d *driver) awaitEvent(t *testing.T, topic string, want ...string) {
	t.Helper()
	d.Await(t, func() string {
		events := d.reports(topic)
		if len(events) == 0 {
			return d.library + " has no event for " + topic
		}
		return d.differs(events[len(events)-1], want)
	})
}

func (d *driver) differs(report string, want []string) string {
	if problem := differs(strings.FieldsFunc(report, func(r rune) bool { return r == '\t' }), want); problem != "" {
		return d.library + " has " + problem
	}
	return ""
}

// reports returns all complete lines of a topic.
func (d *driver) reports(topic string) (all []string) {
	for _, rest := range strings.Split(d.Output(), "@"+topic+"\t")[1:] {
		if line, _, isComplete := strings.Cut(rest, "\n"); isComplete {
			all = append(all, line)
		}
	}
	return all
}

// instance returns the nth instance of a client as drivers write it: ip, port, weight, cluster, healthy, enabled,
// ephemeral and metadata. okapi's own weights cannot express this weight.
func instance(client, n int) string {
	return fmt.Sprintf(`10.1.%d.%d 8080 2.125 eu-1 true true true note="支付"&<%d>`, client, n, client)
}

func persistent(client, n int) string {
	return strings.Replace(instance(client, n), "true note", "false note", 1)
}

func addressesOf(instances []string) (all []string) {
	for _, in := range instances {
		all = append(all, strings.Fields(in)[0])
	}
	return all
}
