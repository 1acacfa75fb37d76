package embed_test

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

var languages = flag.Bool("embed.languages", false, "also run the examples for Java, Python and Node.js, which download libraries")

// TestServe runs the tests of "okapi serve --test" and of the page.
func TestServe(t *testing.T) {
	t.Parallel()
	okapi := program(t)
	tests := map[string]func(*testing.T, string){
		"pipe": testEndsWithItsPipe, "signal": testRunsWithoutInput, "refusals": testRefusals, "Go": testGoExample,
	}
	if *languages {
		tests["JUnit"], tests["pytest"], tests["Node.js"] = testJUnitExample, testPytestExample, testNodeExample
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, okapi)
		})
	}
}

// program returns a file with the name okapi: the program that OKAPI_BINARY names, or one built from the sources.
func program(t *testing.T) string {
	t.Helper()
	okapi := filepath.Join(t.TempDir(), "okapi")
	if built := os.Getenv("OKAPI_BINARY"); built != "" {
		built, err := filepath.Abs(built)
		must(t, err)
		must(t, os.Symlink(built, okapi))
		return okapi
	}
	if out, err := exec.Command("go", "-C", "../..", "build", "-o", okapi, "./cmd/okapi").CombinedOutput(); err != nil {
		t.Fatalf("build okapi: %v\n%s", err, out)
	}
	return okapi
}

// serve starts a command, and reads its addresses. rest has its further output.
func serve(t *testing.T, cmd *exec.Cmd) (addresses map[string]string, rest io.Reader) {
	t.Helper()
	if cmd.Stderr == nil {
		cmd.Stderr = t.Output()
	}
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	lines := bufio.NewReader(out)
	line, err := lines.ReadBytes('\n')
	must(t, err)
	must(t, json.Unmarshal(line, &addresses))
	return addresses, lines
}

func testEndsWithItsPipe(t *testing.T, okapi string) {
	cmd := exec.CommandContext(t.Context(), okapi, "serve", "--test", "--tree-prefix", "/tree")
	cmd.Dir, cmd.Env = t.TempDir(), []string{"OKAPI_MAX_TXN_OPS=not a number", "OKAPI_DATA_DIR=data"}
	in, err := cmd.StdinPipe()
	must(t, err)
	var log strings.Builder
	cmd.Stderr = io.MultiWriter(&log, t.Output())
	addresses, rest := serve(t, cmd)

	s, c := connect(t, addresses["zookeeper"]), etcdClient(t, addresses["etcd"])
	s.create("/a", 0)
	wantKeys(t, c, map[string]bool{"/tree/a": true})
	must(t, c.Sync(t.Context()))
	if got := c.Endpoints(); !slices.Equal(got, []string{addresses["url"]}) {
		t.Errorf("advertised URLs: got %v, want %s", got, addresses["url"])
	}

	must(t, in.Close())
	if more, err := io.ReadAll(rest); err != nil || len(more) > 0 {
		t.Errorf("after the first line: got %q, %v, want nothing", more, err)
	}
	must(t, cmd.Wait())
	if strings.Contains(log.String(), "/dev/null") {
		t.Errorf("the log names a file of a member that has none:\n%s", &log)
	}
	if files, err := os.ReadDir(cmd.Dir); err != nil || len(files) > 0 {
		t.Errorf("files: got %v, %v, want none", files, err)
	}
}

// A shell gives /dev/null to a command in the background. Its end must not stop the member.
func testRunsWithoutInput(t *testing.T, okapi string) {
	cmd := exec.CommandContext(t.Context(), okapi, "serve", "--test", "--listen-zookeeper=")
	addresses, _ := serve(t, cmd)
	if address, has := addresses["zookeeper"]; has {
		t.Errorf("got the address %q for a port that is off", address)
	}
	grant(t, etcdClient(t, addresses["etcd"]), "key", 60)
	must(t, cmd.Process.Signal(syscall.SIGTERM))
	must(t, cmd.Wait())
}

func testRefusals(t *testing.T, okapi string) {
	for line, want := range map[string]string{
		"serve --test --data-dir d": "keeps its data in memory",
		"serve --test --check":      "leave out --check or --test",
		"doctor -- serve --test":    "nothing to check",
	} {
		cmd := exec.CommandContext(t.Context(), okapi, strings.Fields(line)...)
		cmd.Dir, cmd.Stdin = t.TempDir(), strings.NewReader("")
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("okapi %s: got %v, %q, want an error with %q", line, err, out, want)
		}
	}
}

// example is a folder with one example of docs/testing.md.
type example struct {
	t          *testing.T
	dir, okapi string
}

// newExample writes the page's block with this name to a file.
func newExample(t *testing.T, okapi, block, file string) example {
	code := pagetest.Named(t, "../../docs/testing.md", block)
	e := example{t, t.TempDir(), okapi}
	must(t, os.WriteFile(filepath.Join(e.dir, file), []byte(code), 0o600))
	return e
}

// bring runs a command that installs libraries. It returns the output.
func (e example) bring(name string, args ...string) string {
	e.t.Helper()
	var messages strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("%s: %v\n%s", cmd, err, &messages)
	}
	return strings.TrimSpace(string(out))
}

// run runs a command in dir, with okapi on the PATH. Its output must have the text want.
func (e example) run(dir, want, name string, args ...string) {
	e.t.Helper()
	cmd := exec.CommandContext(e.t.Context(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(e.okapi)+string(filepath.ListSeparator)+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
		e.t.Fatalf("%s: got %v, want success and %q in:\n%s", cmd, err, want, out)
	}
}

func testGoExample(t *testing.T, okapi string) {
	e := newExample(t, okapi, "go", "example_test.go")
	e.run(".", "--- PASS: Test", "go", "test", "-count=1", "-v", filepath.Join(e.dir, "example_test.go"))
}

func testJUnitExample(t *testing.T, okapi string) {
	e := newExample(t, okapi, "java", "OkapiTest.java")
	path := fmt.Sprintf("%s/*%c.", e.bring("../../dev/jars", "junit"), filepath.ListSeparator)
	e.run(e.dir, "", "javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", path, "OkapiTest.java")
	e.run(e.dir, " 1 tests successful", "java", "-XX:TieredStopAtLevel=1", "-cp", path,
		"org.junit.platform.console.ConsoleLauncher", "execute", "--select-class", "OkapiTest")
}

func testPytestExample(t *testing.T, okapi string) {
	e := newExample(t, okapi, "python", "test_okapi.py")
	packages := e.bring("go", "-C", "..", "run", "./install", "pytest")
	e.run(e.dir, "1 passed", "env", "PYTHONPATH="+packages, "python3", "-m", "pytest", "test_okapi.py")
}

func testNodeExample(t *testing.T, okapi string) {
	e := newExample(t, okapi, "js", "okapi.test.mjs")
	packages := e.bring("go", "-C", "..", "run", "./install", "node-etcd")
	must(t, os.Symlink(filepath.Join(packages, "node_modules"), filepath.Join(e.dir, "node_modules")))
	e.run(e.dir, "pass 1", "node", "--test", "okapi.test.mjs")
}
