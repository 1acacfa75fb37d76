package robustness

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// traced are the system calls that change or sync files and folders, and those that answer clients.
const traced = "trace=openat,pwrite64,write,writev,fsync,fdatasync,renameat,mkdirat,unlinkat"

// TestSyncs runs a member under strace, and then the command that saves a backup. It checks that files and folders are
// synced in the order that docs/internals/data-files.md describes: at the first start, before each answer to a write,
// in a new segment of the log, and for a snapshot.
func TestSyncs(t *testing.T) {
	if err := harness.TrySlowSyncs(); err != nil {
		t.Skip("skipped: ", err)
	}
	folder := t.TempDir()
	calls, saved := filepath.Join(folder, "member"), filepath.Join(folder, "backup")
	c := harness.NewCluster(t, tools, 1, "--snapshot-bytes", "1MiB")
	m := c.Members[0]
	m.WrapWith("strace", "-D", "-f", "-yy", "-s", "0", "-o", calls, "-e", traced)
	c.Start()
	client := dialZK(t, m, survivorTimeout)
	const creates = 90 // of 1 MB each: more than a segment holds
	value := make([]byte, 1_000_000)
	for i := range creates {
		_, _ = rand.Read(value) // The log is compressed. There is no error.
		if _, err := client.Create(fmt.Sprint("/n", i), value, 0, zk.WorldACL(zk.PermAll)); err != nil {
			t.Fatal(err)
		}
	}
	// A member that only creates items takes its snapshot when it is idle.
	waittest.Eventually(t, "the member has written a snapshot", func() string {
		if m.Logged("snapshot written") == "" {
			return "it has not"
		}
		return ""
	})
	out, err := exec.Command("strace", "-f", "-yy", "-s", "0", "-o", saved+".calls", "-e", traced,
		tools.Okapi, "snapshot", "save", saved, "--endpoints", m.Client).CombinedOutput()
	if err != nil {
		t.Fatalf("okapi snapshot save: %v\n%s", err, out)
	}
	c.Terminate()
	waittest.Eventually(t, "strace has written all calls", func() string {
		if text := readFile(t, calls); !strings.Contains(text, "+++ exited with 0 +++") {
			return "it has not"
		}
		return ""
	})
	j := (&syncChecker{t: t, root: m.DataDir, client: "TCP:[" + m.ZooKeeper + "->"}).read(calls)
	for what, want := range map[string]int{"": 1, "okapi.identity": 1, "wal": 1, "snap": 1, "wal/*.wal": 2, "snap/*.snap": 2} {
		if n := j.countCreated(filepath.Join(m.DataDir, what)); n < want {
			t.Errorf("%s was made %d times, want %d or more: the test does not see the calls that it checks", what, n, want)
		}
	}
	if j.answers < creates {
		t.Errorf("%d answers to the client, want %d or more", j.answers, creates)
	}
	if n := (&syncChecker{t: t, root: folder}).read(saved + ".calls").countCreated(saved); n != 1 {
		t.Errorf("the backup was made %d times, want 1", n)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// syncChecker follows the system calls of a process, and reports missing syncs. The number of a call is the line of the
// trace on which it begins.
type syncChecker struct {
	t *testing.T
	// root is the folder to check. client is the beginning of strace's name for the client's connection.
	root, client string
	// unsyncedWrites has the last write to each file that no sync has covered yet. unsyncedNames and unsyncedRemovals
	// have the last new name and the last removal in each folder.
	unsyncedWrites, unsyncedNames, unsyncedRemovals map[string]int
	// created has the final name of each new file and folder.
	created []string
	// lastLogWrite is the last write to the log, and lastSyncedLogWrite the last one that a sync has covered.
	lastLogWrite, lastSyncedLogWrite int
	// lastAnswers has the last answer on each connection.
	lastAnswers map[string]int
	answers     int
}

var (
	callPattern   = regexp.MustCompile(`^(\d+) +(?:(\w+)\((.*?)(?: <unfinished \.\.\.>|\) += (-?\w+).*)|<\.\.\. \w+ resumed>.* = (-?\w+).*)$`)
	filePattern   = regexp.MustCompile(`^\d+<(TCP:\[[^\]]*\]|[^>]*)>`)
	quotedPattern = regexp.MustCompile(`"([^"]+)"`)
)

// systemCall is a call that has begun. strace may write its result on a later line.
type systemCall struct {
	name, args string
	number     int
}

// read checks the calls in a file of strace.
func (j *syncChecker) read(file string) *syncChecker {
	j.t.Helper()
	j.unsyncedWrites, j.unsyncedNames, j.unsyncedRemovals, j.lastAnswers = map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	openCalls := map[string]systemCall{} // by thread
	for i, line := range strings.Split(readFile(j.t, file), "\n") {
		m := callPattern.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		if m[2] != "" {
			openCalls[m[1]] = systemCall{m[2], m[3], i + 1}
			j.begin(openCalls[m[1]])
		}
		if result := m[4] + m[5]; result != "" && !strings.HasPrefix(result, "-") {
			j.end(openCalls[m[1]])
		}
	}
	for _, left := range []map[string]int{j.unsyncedWrites, j.unsyncedNames, j.unsyncedRemovals} {
		for name, number := range left {
			if !isTemporary(name) {
				j.t.Errorf("%s was changed by call %d and never synced after that", name, number)
			}
		}
	}
	return j
}

// countCreated returns how many files and folders were created whose name matches the pattern.
func (j *syncChecker) countCreated(pattern string) (n int) {
	for _, name := range j.created {
		if ok, _ := path.Match(pattern, name); ok {
			n++
		}
	}
	return n
}

// begin checks whether the syncs that a call relies on have ended before it.
func (j *syncChecker) begin(c systemCall) {
	m := filePattern.FindStringSubmatch(c.args)
	switch {
	case m == nil:
	case c.name == "pwrite64" && strings.HasPrefix(m[1], j.root):
		file, isLog := m[1], strings.HasSuffix(m[1], ".wal")
		for other, last := range j.unsyncedWrites {
			if isLog && other != file && strings.HasSuffix(other, ".wal") {
				j.t.Errorf("call %d writes to %s, but the write of call %d to %s was not synced", c.number, file, last, other)
			}
		}
		if last := j.unsyncedNames[path.Dir(file)]; last > 0 && isLog {
			j.t.Errorf("call %d writes to %s, whose folder was not synced after call %d", c.number, file, last)
		}
		if j.unsyncedWrites[file] = c.number; isLog {
			j.lastLogWrite = c.number
		}
	case c.name == "write" && j.client != "" && strings.HasPrefix(m[1], j.client) && !strings.HasSuffix(c.args, " "+pongBytes):
		if last := j.lastAnswers[m[1]]; last > 0 && j.lastSyncedLogWrite < last {
			j.t.Errorf("call %d answers a write, and no write to the log was synced after call %d, the answer before", c.number, last)
		}
		j.lastAnswers[m[1]] = c.number
		j.answers++
	}
}

// pongBytes is the size of the answer to a ping, which needs no write to the log.
const pongBytes = "20"

// end records what a call has changed or synced.
func (j *syncChecker) end(c systemCall) {
	var names []string
	for _, m := range quotedPattern.FindAllStringSubmatch(c.args, -1) {
		names = append(names, m[1])
	}
	switch {
	case strings.Contains(c.args, timelineFile):
	case c.name == "fsync" || c.name == "fdatasync":
		j.markSynced(filePattern.FindStringSubmatch(c.args)[1], c.number)
	case len(names) == 0 || !strings.HasPrefix(names[0], j.root):
	case c.name == "renameat":
		if last := j.unsyncedWrites[names[0]]; last > 0 {
			j.t.Errorf("call %d gives %s its name, but the write of call %d was not synced", c.number, names[1], last)
		}
		j.addName(names[1], c.number)
	case c.name == "mkdirat", c.name == "openat" && strings.Contains(c.args, "O_CREAT") && !isTemporary(names[0]):
		j.addName(names[0], c.number)
	case c.name == "unlinkat" && !isTemporary(names[0]):
		if last := j.unsyncedNames[path.Join(j.root, "snap")]; last > 0 {
			j.t.Errorf("call %d removes %s, but the folder of snapshots was not synced after call %d", c.number, names[0], last)
		}
		j.unsyncedRemovals[path.Dir(names[0])] = c.number
	}
}

// isTemporary reports whether a file is not needed after a crash.
func isTemporary(name string) bool {
	return slices.Contains([]string{".tmp", ".part", ".lock", ".sock"}, path.Ext(name)) || path.Base(name) == "lock" || path.Base(name) == timelineFile
}

// timelineFile is never synced, and no start depends on it.
const timelineFile = ".okapi.timeline"

// addName records a new name in a folder. The name before it must have been synced.
func (j *syncChecker) addName(addName string, number int) {
	folder := path.Dir(addName)
	if last := j.unsyncedNames[folder]; last > 0 {
		j.t.Errorf("call %d makes %s, but its folder was not synced after call %d", number, addName, last)
	}
	j.unsyncedNames[folder] = number
	j.created = append(j.created, addName)
}

// markSynced records a sync that has succeeded. It covers the calls before it.
func (j *syncChecker) markSynced(name string, number int) {
	for _, left := range []map[string]int{j.unsyncedWrites, j.unsyncedNames, j.unsyncedRemovals} {
		if left[name] < number {
			delete(left, name)
		}
	}
	if strings.HasSuffix(name, ".wal") && j.lastLogWrite < number {
		j.lastSyncedLogWrite = j.lastLogWrite
	}
}
