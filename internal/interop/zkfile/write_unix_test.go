//go:build unix

package zkfile

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

// limitedFolder is a variable for TestWriteAgain, which runs itself in a process that can write only short files.
const limitedFolder = "OKAPI_LIMITED_FOLDER"

// TestWriteAgain: the remains of an attempt that failed or was killed do not prevent the next one.
func TestWriteAgain(t *testing.T) {
	m, _, err := Read(Files{DataDir: testdata}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if dir := os.Getenv(limitedFolder); dir != "" {
		signal.Ignore(syscall.SIGXFSZ) // The write fails instead.
		if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 100, Max: 100}); err != nil {
			t.Fatal(err)
		}
		if _, _, err = Write(dir, m.View()); !errors.Is(err, syscall.EFBIG) {
			t.Errorf("error %v, want %v", err, syscall.EFBIG)
		}
		return
	}
	dir := t.TempDir()
	limited := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWriteAgain$", "-test.v")
	limited.Env = append(os.Environ(), limitedFolder+"="+dir)
	if out, err := limited.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: TestWriteAgain")) {
		t.Errorf("%v\n%s", err, out)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("%v is left, error %v", left, err)
	}
	if err := os.CopyFS(dir+"/"+unfinishedFolder, os.DirFS(testdata+"/"+folder)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Write(dir, m.View()); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(dir + "/" + folder); err != nil || len(files) != 1 {
		t.Errorf("the files are %v, error %v; want a snapshot alone", files, err)
	}
}
