package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

const secret = "hunter2-by-mistake"

// filesWithSecret returns the folders in which a file has the secret. Snapshots and parts of the archive are unpacked.
func filesWithSecret(t *testing.T, fs vfs.FS) (folders string) {
	t.Helper()
	for _, folder := range []string{"archive", "snap", "wal"} {
		names, _ := fs.ReadDir(path.Join("data", folder)) // There may be no archive.
		for _, name := range names {
			if bytes.Contains(contentOf(t, fs, path.Join("data", folder, name)), []byte(secret)) {
				folders += folder + " "
				break
			}
		}
	}
	return strings.TrimSpace(folders)
}

// contentOf returns the bytes of a file, and its records if it has the format of a snapshot.
func contentOf(t *testing.T, fs vfs.FS, name string) []byte {
	t.Helper()
	file, err := fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	all, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<40))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(name, ".snap") && !strings.HasSuffix(name, ".log") {
		return all
	}
	r, err := snapshot.Open(fs, name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for {
		_, record, err := r.Next()
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, record...)
	}
}

// do proposes a command through a member until it is done. The command must bear being done twice.
func (c *cluster) do(id uint64, cmd command.Command) state.Result {
	c.t.Helper()
	r, err := c.propose(id, command.Caller{}, cmd)
	if err != nil || r.Code != state.OK {
		c.t.Fatalf("%T through %d: %v, %v", cmd, id, r.Code, err)
	}
	return r
}

// afterPowerCut returns what a power cut would leave of a member's disk now.
func (c *cluster) afterPowerCut(id uint64) *vfs.Mem {
	return c.disks[id].Clone(vfs.Survival{Percent: 0})
}

// waitUntilErased waits until a member has everything that was acknowledged, and has removed its old files.
func (c *cluster) waitUntilErased(id uint64) {
	c.t.Helper()
	c.catchUp(id)
	waittest.Until(c.t, "old files to go", func() bool { return !c.member(id).IsErasing() })
}

// wantNoSecret checks the disks of all members, which must be stopped.
func (c *cluster) wantNoSecret(when string) {
	c.t.Helper()
	c.streams.Wait()
	for id, disk := range c.disks {
		if got := filesWithSecret(c.t, disk); got != "" {
			c.t.Errorf("%s, member %d has the value in %s", when, id, got)
		}
	}
}

// TestForget: no file of any member has a forgotten value, and all other data stay. One member is down meanwhile, and
// starts without --history. One stops right after the command. Clients go on writing.
func TestForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 3, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, archiveAge: time.Hour}
		defer c.found()()
		ids, keys := []uint64{1, 2, 3}, 0
		<-c.member(1).Serving()
		c.do(1, &command.SetLevel{Level: command.LevelFollowing})
		c.do(1, &command.Put{Key: "password", Value: []byte(secret)})
		for _, id := range ids {
			c.catchUp(id)
			c.member(id).snapshots.write(t.Context())
		}
		c.do(1, &command.Put{Key: "password", Value: []byte(secret)}) // The open segment has it too.
		replaced := c.do(1, &command.Put{Key: "password", Value: []byte("new")}).Revision
		c.catchUp(3)
		c.stop(3)
		if got := filesWithSecret(t, c.disks[3]); got != "archive snap wal" {
			t.Fatalf("the value is only in %q: the test does not test", got)
		}

		c.do(2, &command.Forget{Floor: replaced + 1})
		if v, found, err := c.member(2).Past(t.Context(), state.Moment{Revision: replaced - 1}); err != nil || found && v.CompactRevision() <= replaced {
			t.Errorf("the archive still opens the past: %v", err)
		}
		c.stop(2)
		c.disks[2] = c.afterPowerCut(2)
		c.start(2)
		c.catchUp(1)
		waittest.Until(c.t, "old files to go while clients write", func() bool {
			keys++
			c.put(1, fmt.Sprintf("k%04d", keys), 10)
			return !c.member(1).IsErasing()
		})
		c.archiveAge = 0
		c.start(3)
		for _, id := range ids {
			c.waitUntilErased(id)
		}
		for _, id := range ids {
			c.stop(id)
		}
		c.wantNoSecret("after the command")

		c.archiveAge = time.Hour
		for _, id := range ids {
			c.disks[id] = c.afterPowerCut(id)
			c.start(id)
		}
		for _, id := range ids {
			c.waitUntilErased(id)
			c.wantKeys(id, keys)
		}
		sameDigest(c, ids)
		for _, id := range ids {
			c.stop(id)
		}
		c.wantNoSecret("after a power cut")
	})
}

// TestForgetAfterCrash: a member ends right after the snapshot that has the end of the history, before it has removed
// anything. The next start finds the old files, although it applies no Forget.
func TestForgetAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, archiveAge: time.Hour}
		defer c.found()()
		m := c.member(1)
		<-m.Serving()
		c.do(1, &command.SetLevel{Level: command.LevelFollowing})
		c.do(1, &command.Put{Key: "k", Value: []byte(secret)})
		m.snapshots.write(t.Context())
		m.snapshots.stop()
		c.do(1, &command.Forget{Floor: c.do(1, &command.Put{Key: "k"}).Revision + 1})
		if _, err := apply.WriteSnapshot(c.disks[1], "data/snap", m.Store()); err != nil {
			t.Fatal(err)
		}
		c.stop(1)
		if got := filesWithSecret(t, c.disks[1]); got != "archive snap wal" {
			t.Fatalf("the value is only in %q: the test does not test", got)
		}
		r := c.open(1)
		if _, found, err := r.Past(t.Context(), state.Moment{Revision: 2}); found || err != nil {
			t.Errorf("the archive still opens the past: %v", err)
		}
		if _, _, err := r.EntriesAfter(1, r.Point()); !errors.Is(err, archive.ErrGone) {
			t.Errorf("backups can still get the old log: %v", err)
		}
		c.run(1, r)
		c.waitUntilErased(1)
		c.wantKeys(1, 1)
		c.stop(1)
		c.wantNoSecret("after the start")
	})
}
