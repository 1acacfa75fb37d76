package backup

import (
	"bytes"
	"io"
	"os"
	"path"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/archive"
)

// backedUp returns a member whose series has snapshots of the entries 1 and 9, and files of the log that end at 4, 7,
// 11 and 14.
func backedUp(t *testing.T, p Place) (*member, Series) {
	m := newMember(t)
	w := m.writer(p)
	m.snapshot(w)
	m.backUp(w, 3)
	m.backUp(w, 3)
	m.write(2)
	m.snapshot(w)
	m.backUp(w, 2)
	m.backUp(w, 3)
	return m, w.Series
}

// TestEveryMoment restores each time, each revision and each zxid, also those within an entry.
func TestEveryMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, s := backedUp(t, place)
		end := m.Point()
		for _, p := range m.points {
			wantPoint(t, s, Target{TimeMS: p.TimeMS}, p)
			if r := wantPoint(t, s, Target{TimeMS: p.TimeMS + 999}, p); r.EndsBeforeTarget != (p == end) {
				t.Errorf("after entry %d, the backups count as too short: %v", p.Index, r.EndsBeforeTarget)
			}
		}
		wantPoint(t, s, Target{}, end)
		for revision := int64(1); revision <= end.Revision; revision++ {
			zxid := end.Zxid - (end.Revision - revision)
			for _, target := range []Target{{Revision: revision}, {Zxid: zxid}} {
				r, err := s.Restore(t.Context(), target, 2)
				must(t, err)
				if keys := r.Machine.View().Count().Keys; r.Point.Revision != revision || r.Point.Zxid != zxid || keys != int(revision-1) {
					t.Errorf("%v gives %d keys at %+v", target, keys, r.Point)
				}
			}
		}
		_, err := s.Restore(t.Context(), Target{Revision: end.Revision + 1}, 2)
		wantError(t, err, "does not have revision 41: it ends at "+Describe(end))
		_, err = s.Restore(t.Context(), Target{TimeMS: m.points[0].TimeMS - 1}, 2)
		wantError(t, err, "its oldest moment is "+AtFlag(m.points[0]))
	})
}

// TestMissingFile: a restore never skips entries. It names the moments that there are, and these can be restored.
func TestMissingFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m, s := backedUp(t, place)
		_, logs := files(t, s)
		must(t, b.Remove(t.Context(), path.Join(s.Folder, logs[1].Name)))
		_, err := s.Restore(t.Context(), Target{TimeMS: m.points[5].TimeMS}, 2)
		wantError(t, err, "has no log for", AtFlag(m.points[3])+" and "+AtFlag(m.points[8]))
		wantPoint(t, s, Target{TimeMS: m.points[3].TimeMS}, m.points[3])
		wantPoint(t, s, Target{}, m.Point())
		if all, err := place.List(t.Context()); err != nil || len(all[0].Ranges) != 2 || all[0].Ranges[0].To.Index != 4 || all[0].End().Index != 14 {
			t.Errorf("the list is %+v, %v", all, err)
		}
		must(t, b.Remove(t.Context(), path.Join(s.Folder, logs[2].Name)))
		if all, err := place.List(t.Context()); err != nil || all[0].Unusable != 1 {
			t.Errorf("with a gap after the newest snapshot, the list is %+v, %v", all, err)
		}
		_, err = s.Restore(t.Context(), Target{}, 2)
		wantError(t, err, "lacks the log after entry 9", AtFlag(m.points[8]))
	})
}

// TestDamagedFiles: the snapshot before replaces a damaged one. A damaged log is an error with the last good moment.
func TestDamagedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		m, s := backedUp(t, place)
		snapshots, logs := files(t, s)
		b.damage(t, s, snapshots[1])
		if r := wantPoint(t, s, Target{}, m.Point()); len(r.Skipped) != 1 {
			t.Errorf("the restore has skipped %v", r.Skipped)
		}
		wantError(t, m.writer(place).Verify(t.Context(), 2), snapshots[1].Name, "is damaged")
		b.damage(t, s, logs[3])
		_, err := s.Restore(t.Context(), Target{}, 2)
		wantError(t, err, logs[3].Name, "the last moment before this file is "+AtFlag(m.points[10]))
		wantError(t, wantPoint(t, s, Target{TimeMS: m.points[10].TimeMS}, m.points[10]).Unread, logs[3].Name)
	})
}

// TestOtherEntries: files with right checksums and wrong entries are found by the digest.
func TestOtherEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, s := backedUp(t, place)
		m.log[12].Data = command.AppendBatch(nil, &command.Batch{Time: m.points[12].TimeMS})
		span := archive.Span{From: m.points[10], To: m.Point()}
		_, entries, err := m.EntriesAfter(11, span.To)
		must(t, err)
		must(t, s.put(t.Context(), logName(11, span.To), func(to io.Writer) error { return archive.WritePart(to, span, entries) }))
		_, err = s.Restore(t.Context(), Target{}, 2)
		wantError(t, err, "the digests differ")
	})
}

// readKeys returns the keys of a file with some lines.
func readKeys(t *testing.T, lines ...string) *bucket.Keys {
	t.Helper()
	name, text := filepath.Join(t.TempDir(), "keys"), ""
	for _, line := range lines {
		text += line
	}
	must(t, os.WriteFile(name, []byte(text), 0o600))
	keys, err := bucket.ReadKeys(name)
	must(t, err)
	return keys
}

// TestEncrypted: without the key, files tell nothing. An old key in a later line still decrypts.
func TestEncrypted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, err := bucket.NewKey()
		must(t, err)
		next, err := bucket.NewKey()
		must(t, err)
		place, b := newPlace()
		place.Keys = readKeys(t, old)
		m, s := backedUp(t, place)
		snapshots, logs := files(t, s)
		for _, f := range append(snapshots, logs...) {
			file, err := b.Get(t.Context(), path.Join(s.Folder, f.Name))
			must(t, err)
			if content, _ := io.ReadAll(file); !bytes.HasPrefix(content, []byte("age-encryption.org/v1")) || bytes.Contains(content, []byte("secret")) {
				t.Errorf("%s is not encrypted", f.Name)
			}
		}
		for text, keys := range map[string]*bucket.Keys{"it is encrypted: name the file": nil, "encrypted with another key": readKeys(t, next)} {
			s.Keys = keys
			_, err := s.Restore(t.Context(), Target{}, 2)
			wantError(t, err, text)
		}
		s.Keys = readKeys(t, next, old)
		wantPoint(t, s, Target{}, m.Point())
	})
}

// TestSeveralClusters: a cluster that begins empty after all disks were lost must not hide the backups of the old one.
func TestSeveralClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, b := newPlace()
		_, err := place.Choose(t.Context(), Target{})
		wantError(t, err, "has no backups")
		m, old := backedUp(t, place)
		time.Sleep(time.Minute)
		empty := newMember(t)
		o := empty.options()
		o.Cluster++
		w, err := NewWriter(t.Context(), place, o)
		must(t, err)
		empty.snapshot(w)
		for _, target := range []Target{{}, {Revision: 2}, TargetAt(time.Now())} {
			_, err = place.Choose(t.Context(), target)
			wantError(t, err, "the backups of 2 clusters", old.String(), w.Series.String())
		}
		if s, err := place.Choose(t.Context(), Target{TimeMS: m.points[3].TimeMS}); err != nil || s.Folder != old.Folder {
			t.Errorf("a time of the old cluster chooses %v, %v", s, err)
		}
		s, err := Place{Bucket: bucket.Folder{FS: b.FS, Path: old.String()}, Location: old.String()}.Choose(t.Context(), Target{})
		must(t, err)
		wantPoint(t, s, Target{}, m.Point())
	})
}

// TestDigestsOfCorruptLeader: files with the right entries and wrong digests count once a later file confirms them.
func TestDigestsOfCorruptLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		place, _ := newPlace()
		m, s := backedUp(t, place)
		good := m.Point()
		for range 2 {
			span := archive.Span{From: m.Point()}
			m.write(2)
			span.To = m.Point()
			span.To.Digest++
			_, entries, err := m.EntriesAfter(span.From.Index, span.To)
			must(t, err)
			must(t, s.put(t.Context(), logName(span.From.Index, span.To), func(to io.Writer) error { return archive.WritePart(to, span, entries) }))
		}
		_, err := s.Restore(t.Context(), Target{}, 2)
		wantError(t, err, "the digests differ", AtFlag(good))

		m.backUp(m.writer(place), 1)
		wantPoint(t, s, Target{}, m.Point())
		for _, at := range m.points[good.Index-1:] {
			wantPoint(t, s, Target{TimeMS: at.TimeMS}, at)
			wantPoint(t, s, Target{Revision: at.Revision}, at)
		}
		_, err = s.VerifyAll(t.Context(), 2)
		must(t, err)
	})
}
