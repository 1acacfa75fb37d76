package replica

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// withSecret returns a cluster of one member, whose key k has the secret.
func withSecret(t *testing.T) (c *cluster, stop func()) {
	c = &cluster{t: t, founders: 1, disks: map[uint64]*vfs.Mem{}, members: map[uint64]*running{}, archiveAge: time.Hour}
	stop = c.found()
	<-c.member(1).Serving()
	c.do(1, &command.SetLevel{Level: command.LevelFollowing})
	c.do(1, &command.Put{Key: "k", Value: []byte(secret)})
	return c, stop
}

// slowBucket calls before when a file is about to be sent.
type slowBucket struct {
	bucket.Bucket

	before func()
}

func (b slowBucket) Put(ctx context.Context, name string, fill func(io.Writer) error) error {
	b.before()
	return b.Bucket.Put(ctx, name, fill)
}

// TestForgetDuringBackup: a snapshot that is on its way when the member is done must not become a backup.
func TestForgetDuringBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := withSecret(t)
		defer stop()
		disk := vfs.NewMem(1)
		place := backup.Place{Location: "backups", Bucket: slowBucket{bucket.Folder{FS: disk, Path: "backups"}, func() {
			c.do(1, &command.Forget{Floor: c.do(1, &command.Put{Key: "k"}).Revision + 1})
			c.waitUntilErased(1)
		}}}
		w, err := backup.NewWriter(t.Context(), place, backup.Options{Member: c.member(1), Cluster: 9, Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		_, _ = w.WriteSnapshot(t.Context()) // It may give up.
		files, err := w.Series.Snapshots(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			r, err := snapshot.Open(disk, path.Join(w.Series.String(), f.Name))
			if err != nil {
				t.Fatal(err)
			}
			for _, record, err := r.Next(); err == nil; _, record, err = r.Next() {
				if bytes.Contains(record, []byte(secret)) {
					t.Errorf("%s was sent after the member had removed its old files, and has the value", f.Name)
				}
			}
			r.Close()
		}
	})
}

// TestForgetWhenArchiveStays: a member that cannot remove a part of its archive does not say that it is done.
func TestForgetWhenArchiveStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := withSecret(t)
		defer stop()
		m := c.member(1)
		m.snapshots.write(t.Context())
		tries := make(chan struct{}, 3)
		c.disks[1].SetFaults(vfs.Faults{Check: func(op vfs.Op) error {
			if op.Kind != vfs.OpRemove || !strings.Contains(op.Name, "archive/") {
				return nil
			}
			select {
			case tries <- struct{}{}:
			default:
			}
			return vfs.ErrInjected
		}})
		c.do(1, &command.Forget{Floor: c.do(1, &command.Put{Key: "k"}).Revision + 1})
		waittest.Until(c.t, "the member to be done, or to try again", func() bool {
			return !m.IsErasing() || len(tries) == cap(tries)
		})
		isDone := !m.IsErasing()
		c.stop(1)
		if got := filesWithSecret(t, c.disks[1]); isDone && got != "" {
			t.Errorf("the member says that it is done, and has the value in %s", got)
		}
	})
}
