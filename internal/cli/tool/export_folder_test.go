package tool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/transfer"
)

// filesIn returns the files below a folder with their contents, except links and the list of the files that the export
// has made.
func filesIn(t *testing.T, dir string) string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || e.Name() == transfer.MadeFile || e.Name() == transfer.NotesFile {
			return err
		}
		text, err := os.ReadFile(path)
		all = append(all, strings.TrimPrefix(path, dir+"/")+"="+string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// writeFile writes a file with its folders.
func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// TestExportAgain: an export to the folder of an earlier one brings it up to date. Files that no export has made stay.
func TestExportAgain(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()+"/app"
	export := func(want string, args ...string) {
		t.Helper()
		_, err := okapi(t, endpoint, append([]string{"export", "/app", "--to", dir + "/"}, args...)...)
		if err != nil && (want == "" || !strings.Contains(err.Error(), want)) || err == nil && want != "" {
			t.Errorf("export %q: %v, want %q", args, err, want)
		}
	}
	putKeys(t, endpoint, "/zk/app/same=1", "/zk/app/file=1", "/zk/app/folder/x=1", "/zk/app/gone/x=1", "/zk/app/kept/x=1")
	export("", "-r")
	writeFile(t, dir+"/.git/config", "git")
	writeFile(t, dir+"/README", "read me")
	writeFile(t, dir+"/kept/mine", "mine")
	if err := os.Chmod(dir+"/same", 0o644); err != nil {
		t.Fatal(err)
	}
	before, err := os.Stat(dir + "/same")
	if err != nil {
		t.Fatal(err)
	}
	tell(t, endpoint, []story{{"rm -r /app/gone --yes", "removed …"}, {"rm -r /app/folder --yes", "removed …"}, {"rm -r /app/kept --yes", "removed …"}})
	putKeys(t, endpoint, "/zk/app/file/x=2", "/zk/app/folder=2", "/zk/app/kept=2", "/zk/app/new=2")
	export("", "-r")
	const want = ".git/config=git README=read me file/%value=1 file/x=2 folder=2 kept/%value=2 kept/mine=mine new=2 same=1"
	if got := filesIn(t, dir); got != want {
		t.Errorf("after the second export, there are\n%s, want\n%s", got, want)
	}
	if _, err := os.Stat(dir + "/gone"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the folder of a znode that is gone is still there (%v)", err)
	}
	if after, err := os.Stat(dir + "/same"); err != nil || !after.ModTime().Equal(before.ModTime()) || after.Mode() != before.Mode() {
		t.Errorf("a file that is the same was written again (%v)", err)
	}
	export("", "-r")
	if got := filesIn(t, dir); got != want {
		t.Errorf("after the third export, there are\n%s, want\n%s", got, want)
	}

	// What could lose files is refused, and leaves the folder as it is.
	export("has more than this export, such as file/, and stays as it is: export with -r")
	putKeys(t, endpoint, "/zk/app/README=3")
	export("README is not from an export", "-r")
	if _, err := okapi(t, endpoint, "export", "/app/file", "-r", "--to", dir); err == nil || !strings.Contains(err.Error(), "has an export of /app: name another directory") {
		t.Errorf("an export of another znode: %v", err)
	}
	if got := filesIn(t, dir); got != want {
		t.Errorf("after exports that were refused, there are\n%s, want\n%s", got, want)
	}
	if err := os.Remove(dir + "/README"); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(dir + "/kept/mine"); err != nil {
		t.Fatal(err)
	}
	export("", "-r")
	if got, err := okapi(t, endpoint, "import", dir, "--delete"); err != nil || got != "nothing to do\n" {
		t.Errorf("an import of the folder: %v, %s", err, got)
	}
}

// TestExportInterrupted: an export that fails leaves the folder of an earlier one as it was. One that is interrupted
// while it changes files is completed by the next one.
func TestExportInterrupted(t *testing.T) {
	member, dir := newScripted(t), t.TempDir()
	export := func(answer ...any) error {
		member.answers = []any{lines(answer)}
		return streams{out: new(strings.Builder)}.okapi(t.Context(), member.URL, "export", "/app", "-r", "--to", dir)
	}
	if err := export(node("/app", "persistent", ""), node("/app/a", "persistent", "1"), node("/app/b", "persistent", "1")); err != nil {
		t.Fatal(err)
	}
	was := filesIn(t, dir)
	if err := export(node("/app", "persistent", ""), node("/app/a", "persistent", "2"), noLeader); err == nil {
		t.Error("an export that was cut off succeeds")
	}
	if got := filesIn(t, dir); got != was {
		t.Errorf("an export that was cut off leaves\n%s, want\n%s", got, was)
	}
	writeFile(t, dir+"/"+transfer.UnfinishedFile, "")
	writeFile(t, dir+"/"+transfer.StageFolder+"/a", "3")
	if err := export(node("/app", "persistent", ""), node("/app/a", "persistent", "2")); err != nil {
		t.Fatal(err)
	}
	if got := filesIn(t, dir); got != "%value= a=2" {
		t.Errorf("after an interruption, the next export leaves %s", got)
	}
}

// TestExportLeavesReplacedFiles: somebody has put other files into the place of exported ones. An export leaves them as
// they are. If it needs their place, it says so before it changes anything.
func TestExportLeavesReplacedFiles(t *testing.T) {
	member, root := newScripted(t), t.TempDir()
	dir := root + "/app"
	export := func(answer ...any) error {
		member.answers = []any{lines(append([]any{node("/app", "persistent", "")}, answer...))}
		return streams{out: new(strings.Builder)}.okapi(t.Context(), member.URL, "export", "/app", "-r", "--to", dir+"/")
	}
	a, b, c, d := node("/app/a/x", "persistent", "1"), node("/app/b", "persistent", "1"), node("/app/c/x", "persistent", "1"), node("/app/d", "persistent", "1")
	if err := export(a, b, c, d); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.RemoveAll(dir+"/a"), os.Remove(dir+"/b"), os.Rename(dir+"/c", root+"/elsewhere"), os.Symlink(root+"/elsewhere", dir+"/c")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir+"/a", "mine")
	writeFile(t, dir+"/b/mine", "mine")
	was := filesIn(t, root)
	for _, needed := range []*api.Item{a, c} {
		if err := export(needed); err == nil || !strings.Contains(err.Error(), "is not from an export") {
			t.Errorf("an export of %v: %v", needed.Name, err)
		}
		if got := filesIn(t, root); got != was {
			t.Errorf("an export that fails leaves\n%s, want\n%s", got, was)
		}
	}
	if err := export(); err != nil {
		t.Error(err)
	}
	if got := filesIn(t, root); got != "app/%value= app/a=mine app/b/mine=mine elsewhere/x=1" {
		t.Errorf("after an export of the top alone, there are %s", got)
	}
}

// TestExportStaysInFolder: a list of files from elsewhere, such as from a repository, does not make an export remove
// other files.
func TestExportStaysInFolder(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()
	putKeys(t, endpoint, "/zk/app/a=1")
	writeFile(t, dir+"/other", "1")
	writeFile(t, dir+"/app/.git/config", "1")
	writeFile(t, dir+"/app/"+transfer.MadeFile, "/app\n../other\n"+dir+"/other\n.git/config\na/../../other\n")
	if _, err := okapi(t, endpoint, "export", "/app", "-r", "--to", dir+"/app"); err != nil {
		t.Fatal(err)
	}
	if got := filesIn(t, dir); got != "app/.git/config=1 app/a=1 other=1" {
		t.Errorf("there are %s", got)
	}
}
