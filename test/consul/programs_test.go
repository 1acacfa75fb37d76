//go:build linux

package consul

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// TestPatroni runs the part of Patroni that talks to Consul, without a database.
func TestPatroni(t *testing.T) {
	t.Parallel()
	packages, c := harness.RequirePackages(t, "patroni-consul"), startCluster(t)
	restAPI := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer restAPI.Close()
	script, err := filepath.Abs("testdata/patroni_nodes.py")
	must(t, err)
	leader := c.Leader()
	cmd := command(t, "python3", "-uB", script, token, restAPI.URL, c.consul[c.Others(leader)[0]], c.consul[c.Others(leader)[1]])
	cmd.Env = append(cmd.Env, "PYTHONPATH="+packages)
	input, err := cmd.StdinPipe()
	must(t, err)
	p := harness.StartProcess(t, leader, cmd)
	p.AwaitLine(t, "a is the primary")
	leader.Kill()
	pause(t.Context(), pastSession)
	_ = input.Close() // It fails if the script has ended, and the next line shows why.
	p.AwaitLine(t, "b is the primary")
}

// tofuModule needs no provider. An apply holds its lock until the file "go" exists.
const tofuModule = `
terraform {
  backend "consul" { path = "state" }
}
resource "terraform_data" "slow" {
  triggers_replace = filesha256("content")
  provisioner "local-exec" { command = "echo waiting; while [ -e content ] && [ ! -e go ]; do sleep 0.2; done" }
}
output "content" {
  value     = file("content")
  sensitive = true
}
`

// workspace is a directory in which OpenTofu uses one member.
type workspace struct {
	t                     *testing.T
	program, dir, address string
}

func newWorkspace(t *testing.T, address string) workspace {
	w := workspace{t, condaProgram(t, "opentofu", "1.11.5", "tofu"), t.TempDir(), address}
	w.write("main.tf", tofuModule)
	w.write("content", "small")
	w.run("init")
	return w
}

func (w workspace) write(file, text string) {
	must(w.t, os.WriteFile(filepath.Join(w.dir, file), []byte(text), 0o600))
}

func (w workspace) command(args ...string) *exec.Cmd {
	cmd := command(w.t, w.program, append([]string{"-chdir=" + w.dir}, args...)...)
	cmd.Env = append(cmd.Env, "CONSUL_HTTP_ADDR="+w.address, "CONSUL_HTTP_TOKEN="+token, "TF_CLI_ARGS=-no-color")
	return cmd
}

func (w workspace) run(args ...string) string {
	w.t.Helper()
	out, err := w.command(args...).CombinedOutput()
	if err != nil {
		w.t.Fatalf("tofu %s: %v: %.2000s", args, err, out)
	}
	return string(out)
}

func (w workspace) wantContent(want string) {
	w.t.Helper()
	if got := w.run("output", "-raw", "content"); got != want {
		w.t.Fatalf("the state has %d bytes (%.200q), want %d (%.200q)", len(got), got, len(want), want)
	}
}

// TestOpenTofu kills the leader during an apply. Its state is above the limit of a value, so OpenTofu splits it.
func TestOpenTofu(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader := c.Leader()
	first, second := newWorkspace(t, c.consul[c.Others(leader)[0]]), newWorkspace(t, c.consul[c.Others(leader)[1]])
	second.write("go", "")
	large := func(size int) string { return strings.Repeat("0123456789", size/10) }
	first.write("content", large(1200<<10))
	apply := harness.StartProcess(t, leader, first.command("apply", "-auto-approve"))
	apply.AwaitLine(t, "(local-exec): waiting")
	session := c.holder(t, "state/.lock")

	leader.Kill()
	pause(t.Context(), pastSession+10*time.Second) // Its TTL is 15 s.
	if out, err := second.command("apply", "-auto-approve").CombinedOutput(); err == nil || !strings.Contains(string(out), "OperationTypeApply") {
		t.Fatalf("a second apply: %v: %s, want a refusal that describes the first", err, out)
	}
	if now := c.holder(t, "state/.lock"); now != session {
		t.Fatalf("the session %q has the lock, want %q", now, session)
	}
	first.write("go", "")
	waittest.Until(t, "the lock is free", func() bool { return c.holder(t, "state/.lock") == "" })
	second.wantContent(large(1200 << 10))

	for _, content := range []string{large(600 << 10), "small"} { // Here the value is too large, and above it was the request.
		second.write("content", content)
		second.run("apply", "-auto-approve", "-lock-timeout=1m")
		first.wantContent(content)
	}
}
