package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/support/vfs"
)

const testDir = "/var/lib/okapi"

var testIdentity = Identity{Format: FormatNewest, MadeBy: "0.1.0", ClusterID: 0xcdf818194e3a8c32, MemberID: 0x8e9e05c52164694d, Directory: 0x1f2e3d4c5b6a7988, Name: "n1"}

const testText = `okapi data directory
format 1
made-by 0.1.0
cluster cdf818194e3a8c32
member 8e9e05c52164694d
directory 1f2e3d4c5b6a7988
name "n1"
`

func newDirectory() (Directory, *vfs.Mem) {
	mem := vfs.NewMem(1)
	return Directory{FS: mem, Path: testDir}, mem
}

// put makes the data directory with one file in it.
func put(t *testing.T, mem *vfs.Mem, name, text string) {
	t.Helper()
	if err := mem.MkdirAll(testDir); err != nil {
		t.Fatal(err)
	}
	if err := mem.WriteFile(path.Join(testDir, name), []byte(text)); err != nil {
		t.Fatal(err)
	}
}

func TestIdentityGolden(t *testing.T) {
	const want = testText + "crc32c de776f13\n"
	if got := testIdentity.encode(); got != want {
		t.Errorf("encode = %s\nwant     %s", got, want)
	}
}

func TestCreateAndLoad(t *testing.T) {
	for name, d := range map[string]Directory{
		"memory":           {FS: vfs.NewMem(1), Path: testDir},
		"operating system": {FS: vfs.OS(), Path: path.Join(t.TempDir(), "a", "b")},
		"existing folder":  {FS: vfs.OS(), Path: t.TempDir()},
	} {
		if _, err := d.Load(); !errors.Is(err, ErrNoIdentity) {
			t.Errorf("%s: Load of nothing = %v", name, err)
		}
		id := testIdentity
		id.Name = "odd \"name\"\nin two lines \xff"
		if err := d.Create(id); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := d.Load()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if diff := cmp.Diff(id, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		var occupied *OccupiedError
		if err := d.Create(testIdentity); !errors.As(err, &occupied) || !strings.Contains(err.Error(), "already holds a member") {
			t.Errorf("%s: second Create = %v", name, err)
		}
	}
}

func TestCreateRefusesIncompleteIdentity(t *testing.T) {
	for name, change := range map[string]func(*Identity){
		"no cluster":   func(id *Identity) { id.ClusterID = 0 },
		"reserved id":  func(id *Identity) { id.MemberID = ^uint64(0) },
		"no version":   func(id *Identity) { id.MadeBy = "" },
		"two versions": func(id *Identity) { id.MadeBy = "1 2" },
		"endless name": func(id *Identity) { id.Name = strings.Repeat("n", identityBytesMax) },
	} {
		d, mem := newDirectory()
		id := testIdentity
		change(&id)
		if err := d.Create(id); err == nil || len(mem.Files()) != 0 {
			t.Errorf("%s: %v, files %v", name, err, mem.Files())
		}
	}
}

func TestRestOfAnEmptyDirectoryIsTolerated(t *testing.T) {
	for _, name := range []string{lockFile, socketFile, IdentityFile + temporarySuffix, "lost+found", ".snapshot", ".Trash-1000"} {
		d, mem := newDirectory()
		put(t, mem, name, "half")
		if _, err := d.Load(); !errors.Is(err, ErrNoIdentity) {
			t.Errorf("%s: Load = %v", name, err)
		}
		if err := d.Create(testIdentity); err != nil {
			t.Errorf("%s: Create = %v", name, err)
		}
		if _, err := d.Load(); err != nil {
			t.Errorf("%s: Load = %v", name, err)
		}
	}
}

// TestFolderForTheLog: an empty folder and the root of a volume do not count as data.
func TestFolderForTheLog(t *testing.T) {
	d, mem := newDirectory()
	if err := mem.MkdirAll(d.Path + "/wal/lost+found"); err != nil {
		t.Fatal(err)
	}
	if err := d.Create(testIdentity); err != nil {
		t.Errorf("beside an empty folder: %v", err)
	}
	d, mem = newDirectory()
	if err := mem.MkdirAll(d.Path + "/wal/1"); err != nil {
		t.Fatal(err)
	}
	if err := d.Create(testIdentity); err == nil || !strings.Contains(err.Error(), "has lost its") {
		t.Errorf("beside a log: %v", err)
	}
}

// withSum appends the checksum of a file.
func withSum(text string) string { return fmt.Sprintf("%scrc32c %08x\n", text, checksum(text)) }

func TestRefusalsTouchNothing(t *testing.T) {
	corrupt := func(err error) bool { var e *CorruptError; return errors.As(err, &e) }
	newer := func(err error) bool { var e *NewerError; return errors.As(err, &e) }
	occupied := func(err error) bool { var e *OccupiedError; return errors.As(err, &e) && !e.Identified }
	for _, c := range []struct {
		name, file, text string
		kind             func(error) bool
		want             string
	}{
		{"newer format", IdentityFile, "okapi data directory\nformat 3\nmade-by 2.1.0\nanything else\n", newer,
			"a newer okapi made the data directory /var/lib/okapi (format 3, this one reads up to 1): use okapi 2.1.0 or later"},
		{"empty file", IdentityFile, "", corrupt, "/var/lib/okapi/okapi.identity is damaged at offset 0: "},
		{"not the file", IdentityFile, strings.Repeat("x", 100), corrupt, "a line has the wrong form"},
		{"endless file", IdentityFile, strings.Repeat("x", identityBytesMax+1), corrupt, "at most 4096"},
		{"checksum", IdentityFile, testText + "crc32c 00000000\n", corrupt, "checksum"},
		{"format 0", IdentityFile, withSum(strings.Replace(testText, "format 1", "format 0", 1)), corrupt, "a line has the wrong form"},
		{"no format", IdentityFile, withSum(strings.Replace(testText, "format 1", "forms 1", 1)), corrupt, "a line has the wrong form"},
		{"no member", IdentityFile, withSum(strings.Replace(testText, "8e9e05c52164694d", "0000000000000000", 1)), corrupt, "a line has the wrong form"},
		{"odd id", IdentityFile, withSum(strings.Replace(testText, "8e9e05c52164694d", "8E9E05C52164694D", 1)), corrupt, "a line has the wrong form"},
		{"unquoted name", IdentityFile, withSum(strings.Replace(testText, `"n1"`, `n1`, 1)), corrupt, "a line has the wrong form"},
		{"line too many", IdentityFile, withSum(testText + "x y\n"), corrupt, "a line has the wrong form"},
		{"etcd", "member", "", occupied, `seems to be etcd's: it has "member"; choose a new --data-dir`},
		{"zookeeper", "version-2", "", occupied, "seems to be ZooKeeper's"},
		{"no identity", "wal", "", occupied, `holds "wal" and has lost its okapi.identity: put the file back`},
		{"something", "notes.txt", "", occupied, `has files that are not okapi's, such as "notes.txt"`},
	} {
		d, mem := newDirectory()
		put(t, mem, c.file, c.text)
		before := mem.Counts()
		_, loadErr := d.Load()
		createErr := d.Create(testIdentity)
		for call, err := range map[string]error{"Load": loadErr, "Create": createErr} {
			if err == nil || !c.kind(err) || !strings.Contains(err.Error(), c.want) || strings.Count(err.Error(), "\n") > 0 {
				t.Errorf("%s: %s = %T %v\nwant it to say: %s", c.name, call, err, err, c.want)
			}
		}
		if after := mem.Counts(); after.Changes-after.Syncs != before.Changes-before.Syncs {
			t.Errorf("%s: the directory was touched", c.name)
		}
	}
}

// A --data-dir that is the folder of etcd's own files is one level too deep.
func TestFolderOfEtcd(t *testing.T) {
	err := &OccupiedError{Path: "/var/lib/etcd/member", Found: "snap"}
	if want := "set --data-dir to the directory that it is in"; !strings.Contains(err.Error(), want) {
		t.Errorf("it says %v, want %s", err, want)
	}
}

func TestEveryFlippedBitIsFound(t *testing.T) {
	d, mem := newDirectory()
	if err := d.Create(testIdentity); err != nil {
		t.Fatal(err)
	}
	name := path.Join(testDir, IdentityFile)
	for bit := range int64(8 * len(testIdentity.encode())) {
		if err := mem.FlipBit(name, bit); err != nil {
			t.Fatal(err)
		}
		if got, err := d.Load(); err == nil {
			t.Errorf("bit %d flipped: loaded as %+v", bit, got)
		}
		if err := mem.FlipBit(name, bit); err != nil {
			t.Fatal(err)
		}
	}
}

// TestFounding goes through the first start of a member. The directory counts as unfinished until the member calls
// Finish, and never again afterwards.
func TestFounding(t *testing.T) {
	d, mem := newDirectory()
	is := func(when string, want bool) {
		t.Helper()
		if got, err := d.IsUnfinished(); err != nil || got != want {
			t.Errorf("%s: Founding = %v, %v", when, got, err)
		}
	}
	is("nothing", false)
	if err := d.Create(testIdentity); err != nil {
		t.Fatal(err)
	}
	is("created", true)
	d.FS = mem.Clone(vfs.Survival{Seed: 1})
	is("created, after a power cut", true)
	for range 2 {
		if err := d.Finish(); err != nil {
			t.Fatal(err)
		}
		is("founded", false)
	}
	d.FS = d.FS.(*vfs.Mem).Clone(vfs.Survival{Seed: 1})
	is("founded, after a power cut", false)
	if got, err := d.Load(); err != nil || got != testIdentity {
		t.Errorf("Load = %+v, %v", got, err)
	}
}

func TestReadErrorIsNotAnEmptyDirectory(t *testing.T) {
	d, mem := newDirectory()
	if err := d.Create(testIdentity); err != nil {
		t.Fatal(err)
	}
	mem.SetFaults(vfs.Faults{FailRead: 1})
	var corrupt *CorruptError
	if _, err := d.Load(); !errors.As(err, &corrupt) || !errors.Is(err, vfs.ErrInjected) {
		t.Errorf("Load = %v", err)
	}
}

// TestCreateSurvivesACrashAnywhere cuts the power at each operation that changes the disk. Whatever kind of disk it is,
// it then has the whole identity, or an empty directory in which Create works.
func TestCreateSurvivesACrashAnywhere(t *testing.T) {
	var survivals []vfs.Survival
	for seed := range uint64(10) {
		survivals = append(survivals, vfs.Survival{Seed: seed + 1, Percent: 50})
	}
	survivals = append(survivals, vfs.Survival{Seed: 1}, vfs.Survival{Seed: 1, Percent: 100})
	for _, survival := range survivals {
		for stop := 1; ; stop++ {
			d, mem := newDirectory()
			mem.SetFaults(vfs.Faults{StopAt: stop})
			err := d.Create(testIdentity)
			after := Directory{FS: mem.Clone(survival), Path: testDir}
			got, loadErr := after.Load()
			if err == nil && loadErr != nil {
				t.Fatalf("survival %v: created, then lost: %v", survival, loadErr)
			}
			if errors.Is(loadErr, ErrNoIdentity) {
				if err := after.Create(testIdentity); err != nil {
					t.Errorf("survival %v, stop %d: Create after the crash: %v", survival, stop, err)
				}
			} else if loadErr != nil || got != testIdentity {
				t.Errorf("survival %v, stop %d: %+v, %v", survival, stop, got, loadErr)
			}
			if err == nil {
				if founding, err := after.IsUnfinished(); err != nil || !founding {
					t.Errorf("survival %v: created, and then Founding = %v, %v", survival, founding, err)
				}
				if stop < 7 {
					t.Errorf("only %d changing operations", stop-1)
				}
				break
			}
		}
	}
}

// TestCreateReportsEveryFailure makes each write and sync fail once.
func TestCreateReportsEveryFailure(t *testing.T) {
	for _, f := range []vfs.Faults{{FailWrite: 1}, {FailWrite: 1, PartialBytes: 10}, {FailSync: 1}, {FailSync: 2}, {FailSync: 3}, {FailSync: 4}, {FailSync: 5}, {LimitBytes: 20}} {
		d, mem := newDirectory()
		mem.SetFaults(f)
		if err := d.Create(testIdentity); err == nil {
			t.Errorf("%+v: no error", f)
		}
	}
}

// TestAdviceForDamage: a member that is alone can do without the small files, but not without its identity.
func TestAdviceForDamage(t *testing.T) {
	const replace, restore = "; replace this member by a new one (okapi member replace); if this is the only member, ", "copy its data to a new directory (okapi snapshot restore /d --data-dir NEW)"
	for file, want := range map[string]string{IdentityFile: restore, startsFile: "move the file to another directory", peersFile: "move the file to another directory", foundersFile: "move the file to another directory"} {
		err := &CorruptError{Path: "/d/" + file, Offset: 7, Reason: errChecksum}
		if want = "/d/" + file + " is damaged at offset 7: its checksum does not match" + replace + want; err.Error() != want {
			t.Errorf("it says %v\nwant        %s", err, want)
		}
	}
}

// TestLock: a data directory has one process. The errors say what to do.
func TestLock(t *testing.T) {
	d, mem := newDirectory()
	lock, err := d.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Lock(); !errors.Is(err, vfs.ErrLocked) || !strings.HasPrefix(err.Error(), "data directory /var/lib/okapi is in use: stop the other okapi") {
		t.Errorf("a second process: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if lock, err = d.Lock(); err != nil {
		t.Fatalf("after the first process: %v", err)
	}
	lock.Close()
	d.FS = unlockable{mem}
	if _, err := d.Lock(); !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "lock data directory: ") || !strings.Contains(err.Error(), "give this user read and write access") {
		t.Errorf("without the right: %v", err)
	}
}

// unlockable is a file system that cannot lock any file.
type unlockable struct{ vfs.FS }

func (unlockable) Lock(string) (io.Closer, error) { return nil, fs.ErrPermission }

// FuzzIdentity: whatever is in the file, Load gives an error or exactly what encode wrote.
func FuzzIdentity(f *testing.F) {
	f.Add(testIdentity.encode())
	f.Add("okapi data directory\nformat 3\nmade-by 2.1.0\n")
	f.Fuzz(func(t *testing.T, text string) {
		d := Directory{Path: testDir}
		if id, err := d.decode(text); err == nil && id.encode() != text {
			t.Fatalf("%q loads as %+v", text, id)
		}
	})
}

// TestCreateWith: the data of a new member are complete before its identity is written. Without the identity, the
// directory cannot be used.
func TestCreateWith(t *testing.T) {
	d, mem := newDirectory()
	full := errors.New("the disk is full")
	fill := func() error {
		if _, err := d.Load(); !errors.Is(err, ErrNoIdentity) {
			t.Errorf("before it is filled, Load = %v", err)
		}
		put(t, mem, "snap", "")
		return full
	}
	if err := d.CreateWith(testIdentity, fill); !errors.Is(err, full) {
		t.Errorf("CreateWith = %v", err)
	}
	var occupied *OccupiedError
	if _, err := d.Load(); !errors.As(err, &occupied) || !strings.Contains(err.Error(), `was interrupted: move its subdirectory "snap"`) {
		t.Errorf("half filled, Load = %v", err)
	}
}

// locked is a file system that cannot open any file.
type locked struct {
	vfs.FS
	reason error
}

func (l locked) Open(name string) (vfs.File, error) {
	return nil, &fs.PathError{Op: "open", Path: name, Err: l.reason}
}

// A file that the system does not open is not reported as damaged. Otherwise its member would be replaced for nothing.
func TestUnopenedIsNotDamaged(t *testing.T) {
	d, mem := newDirectory()
	if err := d.Create(testIdentity); err != nil {
		t.Fatal(err)
	}
	for reason, damaged := range map[error]bool{syscall.EROFS: false, syscall.EACCES: false, syscall.EMFILE: false, syscall.EIO: true} {
		d.FS = locked{FS: mem, reason: reason}
		_, identity := d.Load()
		_, starts := d.CountStart(1)
		_, recall := d.OpenPeerDirectories()
		for what, err := range map[string]error{IdentityFile: identity, startsFile: starts, peersFile: recall} {
			var corrupt *CorruptError
			if !errors.Is(err, reason) || errors.As(err, &corrupt) != damaged {
				t.Errorf("%s, %v: %v", what, reason, err)
			}
		}
	}
}
