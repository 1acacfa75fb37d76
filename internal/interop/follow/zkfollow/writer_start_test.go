package zkfollow

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A leader at zxid 0 sends an empty difference, and no snapshot.
func TestFirstCopyNeedsASnapshot(t *testing.T) {
	w := &writer{f: New(withRecords(Options{})), reader: new(reader)}
	if err := w.handle(t.Context(), &quorum.Event{Type: quorum.TypeUpToDate}); !errors.Is(err, errNoSnapshotSent) {
		t.Errorf("got %v, want %v", err, errNoSnapshotSent)
	}
}

// A restored ZooKeeper has used the zxids of the copy again. Its change fits the tree, but its digest differs.
func TestFirstChangeIsCheckedBeforeItIsCopied(t *testing.T) {
	const copied, digestVersion, otherDigest = 1<<32 + 5, 2, 42
	following(t, func(t *testing.T, a *followtest.Member, f *Follower, s *source) {
		l := s.accept(0)
		l.snapshot(copied, "/a")
		l.join(copied)
		synctest.Wait()
		_ = l.Close()

		l = s.accept(copied)
		l.send(quorum.TypeInform, copied+1, jute.AppendInt64(jute.AppendInt32(created(copied+1, "/foreign"), digestVersion), otherDigest))
		a.Want(t, "after a change of another history", "/a=old at 0x100000005")
		if err := f.o.Records.Rejection(); err == nil || err.Error() != errOtherHistory.Error() {
			t.Fatalf("the verdict is %v", err)
		}

		if err := f.o.Records.Resume(t.Context()); err != nil {
			t.Fatal(err)
		}
		l = s.accept(copied)
		l.send(quorum.TypeInform, copied+1, created(copied+1, "/b"))
		a.Want(t, "with the correct data", "/a=old /b=new at 0x100000006")
		_ = l.Close()
	})
}
