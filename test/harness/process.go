package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Process is a client program that runs beside a test.
type Process struct {
	*os.Process
	log    string
	exited chan struct{}
}

// processTimeout is how long Await waits. A JVM may need minutes to start on a busy machine.
const processTimeout = 5 * time.Minute

// StartProcess starts a command in a new directory, in the network of a member. It is killed at the end of the test.
func StartProcess(t testing.TB, beside *Member, cmd *exec.Cmd) *Process {
	t.Helper()
	cmd.Dir = t.TempDir()
	log, err := os.Create(filepath.Join(cmd.Dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := StartBeside(beside, cmd); err != nil {
		t.Fatal(err)
	}
	p := &Process{Process: cmd.Process, log: log.Name(), exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // Await reports an early end.
		close(p.exited)
	}()
	t.Cleanup(func() {
		_ = p.Kill() // The only possible error is that it has already ended.
		<-p.exited
	})
	return p
}

// Await repeats an attempt until it returns "". It fails the test if the process ends first.
func (p *Process) Await(t testing.TB, attempt func() (problem string)) {
	t.Helper()
	deadline := time.After(processTimeout)
	for problem := attempt(); problem != ""; problem = attempt() {
		select {
		case <-time.After(100 * time.Millisecond):
			continue
		case <-deadline:
		case <-p.exited:
		}
		t.Fatalf("%s; the program's output ends with:\n%s", problem, p.Tail())
	}
}

// AwaitLine waits until the process has printed a line.
func (p *Process) AwaitLine(t testing.TB, line string) {
	t.Helper()
	p.Await(t, func() string {
		if strings.Contains(p.Output(), line+"\n") {
			return ""
		}
		return "no line " + line
	})
}

// Output returns everything that the process has printed.
func (p *Process) Output() string {
	text, _ := os.ReadFile(p.log) // After an error it is empty.
	return string(text)
}

// Tail returns the end of the output, with long lines shortened.
func (p *Process) Tail() string {
	var text []byte
	for line := range strings.SplitSeq(p.Output(), "\n") {
		text = fmt.Appendf(text, "%.400s\n", line)
	}
	return string(text[max(len(text)-tailBytes, 0):])
}
