package telemetry

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRotation: a log file that has become too large is renamed, and a new one begins.
func TestRotation(t *testing.T) {
	dir := t.TempDir()
	rotation, err := ParseRotation(`{"maxsize": 1, "maxbackups": 1}`)
	if err != nil {
		t.Fatal(err)
	}
	log, closeFiles := OpenLog(LogOptions{Outputs: []string{dir + "/okapi.log"}, Rotation: &rotation, Level: slog.LevelInfo}, nil, nil)
	defer closeFiles()
	long := strings.Repeat("x", 150)
	for range 3 << 20 / len(long) {
		log.Info(long)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) < 2 {
		t.Errorf("%v, %v", files, err)
	}
	for _, bad := range []string{"", "[]", `{"maxsize": -1}`} {
		if _, err := ParseRotation(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

// TestOldLogFilesGo: maxage is the number of days for which files are kept, and maxbackups the number of files.
func TestOldLogFilesGo(t *testing.T) {
	for text, want := range map[string][]time.Duration{`{"maxage": 1}`: {time.Hour, 2 * time.Hour}, `{"maxbackups": 1}`: {time.Hour}} {
		dir, now := t.TempDir(), time.Now().UTC()
		backup := func(age time.Duration) string { return now.Add(-age).Format("okapi-2006-01-02T15-04-05.000.log") }
		for _, age := range []time.Duration{time.Hour, 2 * time.Hour, 48 * time.Hour} {
			if err := os.WriteFile(filepath.Join(dir, backup(age)), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		rotation, err := ParseRotation(text)
		if err != nil {
			t.Fatal(err)
		}
		log, closeFiles := OpenLog(LogOptions{Outputs: []string{filepath.Join(dir, "okapi.log")}, Rotation: &rotation}, nil, nil)
		log.Info("the first line")
		kept := func() (names []string) {
			files, err := filepath.Glob(filepath.Join(dir, "okapi-*"))
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				names = append(names, filepath.Base(f))
			}
			return names
		}
		var wanted []string
		for _, age := range want {
			wanted = append(wanted, backup(age))
		}
		slices.Sort(wanted)
		closeFiles() // It waits for the removal.
		if !slices.Equal(kept(), wanted) {
			t.Errorf("%s: %q are kept, want %q", text, kept(), wanted)
		}
	}
}

// rotated opens a log file that rotates when it has a megabyte.
func rotated(t *testing.T, name string, r Rotation) *rotatedFile {
	t.Helper()
	r.MaxMegabytes = 1
	to, err := openOutput(name, &r)
	if err != nil {
		t.Fatal(err)
	}
	return to.(*rotatedFile)
}

// logged returns the contents of all files of a log, the oldest first, and the largest size.
func logged(t *testing.T, dir string) (text string, files int, largest int) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*-*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, filepath.Join(dir, "audit.log")) {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(name, compressedEnding) {
			unpacked, err := gzip.NewReader(bytes.NewReader(content))
			if err != nil {
				t.Fatal(err)
			}
			if content, err = io.ReadAll(unpacked); err != nil {
				t.Fatal(err)
			}
		}
		text, largest = text+string(content), max(largest, len(content))
	}
	return text, len(names) + 1, largest
}

// TestRotationKeepsAllLines: lines that come at once and take more than a file are divided among files, and no line is
// lost or cut.
func TestRotationKeepsAllLines(t *testing.T) {
	var lines strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&lines, "%050d\n", i)
	}
	for _, r := range []Rotation{{}, {Compress: true}, {LocalTime: true}} {
		dir := t.TempDir()
		f := rotated(t, filepath.Join(dir, "audit.log"), r)
		for range 2 {
			if n, err := io.WriteString(f, lines.String()); n != lines.Len() || err != nil {
				t.Fatal(n, err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		text, files, largest := logged(t, dir)
		if text != lines.String()+lines.String() || files != 5 || largest > 1<<20 {
			t.Errorf("%+v: %d files, of which one has %d bytes, have %d bytes of %d", r, files, largest, len(text), 2*lines.Len())
		}
	}
}

// TestRotationOfLongLine: a line that is larger than a file gets a file of its own.
func TestRotationOfLongLine(t *testing.T) {
	dir := t.TempDir()
	f := rotated(t, filepath.Join(dir, "audit.log"), Rotation{})
	want := "first\n" + strings.Repeat("x", 2<<20) + "\nlast\n"
	if n, err := io.WriteString(f, want); n != len(want) || err != nil {
		t.Fatal(n, err)
	}
	if text, files, _ := logged(t, dir); text != want || files != 3 {
		t.Errorf("%d files have %d bytes, want 3 and %d", files, len(text), len(want))
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestRotationThatFails: if there can be no new file, the lines go on in the old one.
func TestRotationThatFails(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f := rotated(t, filepath.Join(dir, "audit.log"), Rotation{})
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := f.Write(bytes.Repeat([]byte("line\n"), 1<<20/5)); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := f.file.Stat(); err != nil || info.Size() != 3*(1<<20/5*5) {
		t.Errorf("%+v, %v: lines are missing", info, err)
	}
	_ = f.Close()
}
