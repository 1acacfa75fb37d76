package telemetry

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestOutputs: each output gets the log once. If a file cannot be written, no line is lost.
func TestOutputs(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "okapi.log")
	for _, c := range []struct {
		outputs          []string
		out, errs, files int // lines
		warned           bool
	}{
		{[]string{"stderr", "default"}, 0, 1, 0, false},
		{[]string{"stdout", name}, 1, 0, 1, false},
		{[]string{name, "stderr"}, 0, 1, 2, false}, // appended to the old contents
		{[]string{dir + "/none/okapi.log"}, 0, 2, 2, true},
	} {
		var out, errs bytes.Buffer
		log, closeFiles := OpenLog(LogOptions{Outputs: c.outputs}, &out, &errs)
		log.Info("hello")
		closeFiles()
		file, err := os.ReadFile(name)
		got := [3]int{strings.Count(out.String(), "\n"), strings.Count(errs.String(), "\n"), strings.Count(string(file), "\n")}
		if want := [3]int{c.out, c.errs, c.files}; got != want || err != nil && c.files > 0 || strings.Contains(errs.String(), "cannot be written") != c.warned {
			t.Errorf("%v: lines %v, want %v (%v):\n%s", c.outputs, got, want, err, errs.String())
		}
	}
}

// TestClosedLog: after the files are closed, standard error gets what is still logged.
func TestClosedLog(t *testing.T) {
	var errs bytes.Buffer
	log, closeFiles := OpenLog(LogOptions{Outputs: []string{filepath.Join(t.TempDir(), "okapi.log")}}, nil, &errs)
	log.Info("before")
	closeFiles()
	if log.Info("after"); !strings.Contains(errs.String(), "after") || strings.Contains(errs.String(), "before") {
		t.Errorf("standard error has %q", errs.String())
	}
}

// full is a file on a full disk.
type full struct{}

func (full) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// TestOutputOnFullDisk: if the disk of one output is full, the others still get the log. If there is no other output,
// standard error gets it.
func TestOutputOnFullDisk(t *testing.T) {
	const line = "level=error\n"
	var out, errs bytes.Buffer
	for _, c := range []struct {
		to        []io.Writer
		out, errs string
	}{
		{[]io.Writer{full{}, &errs}, "", line},
		{[]io.Writer{full{}, &out}, line, line},
		{[]io.Writer{full{}}, "", line},
		{[]io.Writer{&out}, line, ""},
	} {
		out.Reset()
		errs.Reset()
		n, err := (&outputs{c.to, &errs}).Write([]byte(line))
		if n != len(line) || err != nil || out.String() != c.out || errs.String() != c.errs {
			t.Errorf("%T: wrote %d (%v), %q to standard output and %q to standard error, want %q and %q", c.to, n, err, out.String(), errs.String(), c.out, c.errs)
		}
	}
}

// A log in JSON has etcd's keys.
func TestJSONLog(t *testing.T) {
	var errs bytes.Buffer
	log, _ := OpenLog(LogOptions{JSON: true, Outputs: []string{"stderr"}}, nil, &errs)
	log.Warn("disk is slow", "ms", 12)
	var line struct {
		Level, TS, Caller, Msg string
		MS                     int
	}
	err := json.Unmarshal(errs.Bytes(), &line)
	if err != nil || line.Level != "warn" || line.Msg != "disk is slow" || line.MS != 12 || !strings.HasPrefix(line.Caller, "telemetry/log_outputs_test.go:") || line.TS == "" {
		t.Errorf("%v: %s", err, errs.String())
	}
}

// TestOpenOutput: the lines of the audit log are appended to the output in its setting. If the file cannot be opened,
// standard error gets them.
func TestOpenOutput(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "audit.log")
	for _, c := range []struct {
		name  string
		r     *Rotation
		where string
		fails bool
	}{
		{"stdout", nil, "out", false}, {"/dev/stdout", nil, "out", false}, {"stderr", nil, "errs", false}, {"default", nil, "errs", false},
		{name, nil, "file", false}, {name, &Rotation{}, "filefile", false}, {filepath.Join(dir, "none", "audit.log"), &Rotation{}, "errs", true},
	} {
		var out, errs bytes.Buffer
		to, closeFile, err := OpenOutput(c.name, c.r, &out, &errs)
		if (err != nil) != c.fails {
			t.Errorf("%s: %v", c.name, err)
		}
		if _, err := io.WriteString(to, "file"); err != nil {
			t.Fatal(err)
		}
		if err := closeFile(); err != nil {
			t.Fatal(err)
		}
		file, _ := os.ReadFile(name) // The file may not exist yet.
		if got := map[string]string{"out": out.String(), "errs": errs.String()}; got[c.where] != "file" && (c.name != name || string(file) != c.where) {
			t.Errorf("%s: the line is in %v and %q, want it in %s", c.name, got, file, c.where)
		}
	}
}
