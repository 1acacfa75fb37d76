package bucket

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestContract checks what Bucket promises, for a folder and for S3.
func TestContract(t *testing.T) {
	for name, check := range map[string]func(*testing.T, Bucket){"files": checkFiles, "listings": checkListings, "large files": checkLargeFiles} {
		t.Run(name+" in a directory", func(t *testing.T) { check(t, open(t, filepath.Join(t.TempDir(), "new"))) })
		t.Run(name+" at S3", func(t *testing.T) {
			startS3(t)
			check(t, open(t, "s3://backups/okapi"))
		})
	}
}

func checkFiles(t *testing.T, b Bucket) {
	const name = "a b/ü+%41&.log"
	for _, content := range []string{"first", "", "third"} {
		put(t, b, name, content)
		wantContent(t, b, name, content)
	}
	if err := b.Put(t.Context(), name, failAfter("half")); !errors.Is(err, errFill) {
		t.Errorf("a Put whose content fails returns %v, want %v", err, errFill)
	}
	wantContent(t, b, name, "third")
	for range 2 {
		if err := b.Remove(t.Context(), name); err != nil {
			t.Errorf("remove: %v", err)
		}
	}
	if _, err := read(t, b, name); err == nil {
		t.Error("a removed file can be read")
	}
	wantNames(t, b, "a b", "")
}

func checkListings(t *testing.T, b Bucket) {
	wantNames(t, b, "", "")
	for _, name := range []string{"log/3", "log/1", "log/5", "log/2/below", "log/2/too", "log/2-b", "log/4", "log2/6", "top"} {
		put(t, b, name, name)
	}
	wantNames(t, b, "", "", "log", "log2", "top")
	wantNames(t, b, "log", "", "1", "2", "2-b", "3", "4", "5")
	wantNames(t, b, "log", "2", "2-b", "3", "4", "5")
	wantNames(t, b, "log", "35", "4", "5")
	wantNames(t, b, "log", "5")
	wantNames(t, b, "lo", "")
	if files, err := b.List(t.Context(), "log2", ""); err != nil || !cmp.Equal(files, []File{{"6", 6}}) {
		t.Errorf("log2 has %v, %v; want the file 6 with 6 bytes", files, err)
	}
}

func checkLargeFiles(t *testing.T, b Bucket) {
	content := noise(2*pieceBytes + 1)
	put(t, b, "large", content)
	wantContent(t, b, "large", content)
}

// TestUnfinished interrupts files, as the end of a process does. They must be invisible, and go when they are old.
func TestUnfinished(t *testing.T) {
	t.Run("in a folder", func(t *testing.T) {
		dir := t.TempDir()
		b := open(t, dir)
		leave := func(name string) {
			var parts []string
			_ = b.Put(t.Context(), name, func(io.Writer) error {
				parts, _ = filepath.Glob(filepath.Join(dir, name+"*"))
				return errFill
			})
			if len(parts) != 1 || os.WriteFile(parts[0], nil, 0o600) != nil {
				t.Fatalf("the unfinished files are %q, want one", parts)
			}
		}
		checkUnfinished(t, b, leave, func() int {
			parts, _ := filepath.Glob(filepath.Join(dir, "*", "half*"))
			return len(parts)
		})
	})
	t.Run("at S3", func(t *testing.T) {
		server := startS3(t)
		leave := func(name string) {
			server.locked(func() {
				server.uploads[name] = &fakeUpload{Key: "okapi/" + name, UploadId: name, Initiated: time.Now()}
			})
		}
		checkUnfinished(t, open(t, "s3://backups/okapi"), leave, func() (n int) {
			server.locked(func() { n = len(server.uploads) })
			return n
		})
	})
}

func checkUnfinished(t *testing.T, b Bucket, leave func(name string), count func() int) {
	put(t, b, "log/whole", "content")
	for _, name := range []string{"log/half1", "log/half2", "log2/half3"} {
		leave(name)
	}
	for _, step := range []struct{ days, want int }{{-1, 3}, {1, 1}} {
		if err := b.RemoveUnfinished(t.Context(), "log", time.Now().AddDate(0, 0, step.days)); err != nil || count() != step.want {
			t.Errorf("with a limit %d days from now, %d are left, %v; want %d", step.days, count(), err, step.want)
		}
		wantNames(t, b, "log", "", "whole")
	}
}

func TestCheckLocation(t *testing.T) {
	for _, location := range []string{"s3://backups", "s3://backups/", "s3://my.backups/a/b/", "/mnt/backups", "backups", "/mnt/a@b:c"} {
		if err := CheckLocation(location); err != nil {
			t.Errorf("%s is refused: %v", location, err)
		}
	}
	for location, shown := range map[string]string{
		"s3://":                                  "s3://",
		"s3:/backups":                            "s3:/backups",
		"nfs1:/export":                           "nfs1:/export",
		"S3://backups":                           "S3://backups",
		"s3:///okapi":                            "s3:///okapi",
		"s3://localhost:9000/backups":            "s3://localhost:9000/backups",
		"gs://backups":                           "gs://backups",
		"s3://ann:hunter2@backups/okapi":         "s3://***@backups/okapi",
		"s3://ann:hun/te@r2@backups":             "s3://***@backups",
		"s3:ann:hunter2@backups":                 "***@backups",
		"https://ann:hunter2@localhost/backups":  "https://***@localhost/backups",
		"s3://backups/okapi?secret=hunter2":      "s3://backups/okapi?***",
		"s3://backups?user=a@b&secret=hunter2":   "s3://***",
		"s3://ann:hunter2?@backups":              "s3://***",
		"s3://ann:hunter2@backups?token=hunter2": "s3://***@backups?***",
	} {
		if err := CheckLocation(location); err == nil || !strings.HasPrefix(err.Error(), shown+": want s3://BUCKET/PREFIX") {
			t.Errorf("%s: got %v, want an error about %s", location, err, shown)
		}
	}
}

func open(t *testing.T, location string) Bucket {
	t.Helper()
	b, err := Open(location)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func writing(content string) func(io.Writer) error {
	return func(to io.Writer) error {
		_, err := io.WriteString(to, content)
		return err
	}
}

var errFill = errors.New("the content cannot be read")

func failAfter(content string) func(io.Writer) error {
	return func(to io.Writer) error { return errors.Join(writing(content)(to), errFill) }
}

// noise returns n bytes in which no part repeats.
func noise(n int) string {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // It never fails.
	return string(b)
}

func put(t *testing.T, b Bucket, name, content string) {
	t.Helper()
	if err := b.Put(t.Context(), name, writing(content)); err != nil {
		t.Fatalf("put %s: %v", name, err)
	}
}

func read(t *testing.T, b Bucket, name string) (string, error) {
	file, err := b.Get(t.Context(), name)
	if err != nil {
		return "", err
	}
	var content strings.Builder
	_, err = io.Copy(&content, file)
	return content.String(), errors.Join(err, file.Close())
}

func wantContent(t *testing.T, b Bucket, name, want string) {
	t.Helper()
	if got, err := read(t, b, name); err != nil || got != want {
		t.Errorf("%s has %d bytes %.20q, %v; want %d bytes %.20q", name, len(got), got, err, len(want), want)
	}
}

func wantNames(t *testing.T, b Bucket, folder, after string, want ...string) {
	t.Helper()
	files, err := b.List(t.Context(), folder, after)
	var got []string
	for _, f := range files {
		got = append(got, f.Name)
	}
	if err != nil || !cmp.Equal(got, want) {
		t.Errorf("%q after %q has %q, %v; want %q", folder, after, got, err, want)
	}
}
