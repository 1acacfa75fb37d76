package zkfollow

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

const notServing = "This ZooKeeper instance is not currently serving requests\n"

// report lets the server answer with a zxid.
func (s *single) report(zxid int64) {
	s.answer.Store(fmt.Sprintf("Zookeeper version: 3.9.3\nConnections: 1\nZxid: %#x\nMode: standalone\n", zxid))
}

// TestCutoverReadsFilesAgain: a network file system can report an old time for a directory, and so hide a new log.
func TestCutoverReadsFilesAgain(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		changed := time.Now()
		s.follow(a, func(f *Follower) {
			time.Sleep(5*time.Second + 510*time.Millisecond) // between two listings
			s.answer.Store("")
			s.log(6, created(6, "/f"))
			if err := os.Chtimes(filepath.Join(s.folder, "version-2"), time.Time{}, changed); err != nil {
				t.Error(err)
			}
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err == nil || !strings.Contains(err.Error(), "log.6") {
				t.Errorf("the cutover returns %v, with %s", err, a.Tree())
			}
			s.want(a, "after the refusal", "/a=old /e=new /f=new at 0x6")
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err != nil {
				t.Error(err)
			}
		})
	})
}

// TestReportedZxidFalls: the AdminServer's restore replaces the tree, and then continues the same log.
func TestReportedZxidFalls(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.follow(a, func(f *Follower) {
			s.log(5, created(6, "/f")) // The server logs a transaction before it reports it.
			time.Sleep(3 * reachInterval)
			wantVerdict(t, f, nil)
			s.report(4)
			time.Sleep(2 * reachInterval)
			s.log(5, created(7, "/foreign"))
			s.want(a, "after the restore", "/a=old /e=new /f=new at 0x6")
			wantVerdict(t, f, errOtherHistory)
		})
	})
}

// TestSnapshotWithOtherDigest: the copy of such a snapshot is not called equal until a digest has matched.
func TestSnapshotWithOtherDigest(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.log(5, withDigest(created(6, "/f"), 42))
		s.follow(a, func(f *Follower) {
			for zxid, want := range []bool{true, false} {
				time.Sleep(follow.HopelessInterval)
				r, err := f.Rehearse(s.t.Context())
				if got := strings.Contains(fmt.Sprint(r), "since zxid 0x6"); got != want || err != nil {
					t.Errorf("the rehearsal is %+v, %v. Want a warning: %v", r, err, want)
				}
				s.log(5, withDigest(refusedCreate(7+int64(zxid)), f.o.following().Checksum()))
			}
		})
	})
}
