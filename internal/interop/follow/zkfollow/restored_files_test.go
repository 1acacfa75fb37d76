package zkfollow

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

func deleted(zxid int64, path string) []byte {
	return transaction(7, 1, zxid, jute.OpDelete, jute.AppendString(nil, path))
}

// updated is the transaction of a setData that results in this version.
func updated(zxid int64, path string, version int32) []byte {
	return transaction(7, 1, zxid, jute.OpSetData, jute.AppendInt32(jute.AppendBytes(jute.AppendString(nil, path), nil), version))
}

// withTime sets the time of a transaction.
func withTime(transaction []byte, unixMS int64) []byte {
	binary.BigEndian.PutUint64(transaction[8+4+8:], uint64(unixMS))
	return transaction
}

// The logs of a healthy server lack transactions that its snapshot has. The first zxid of an epoch hides that.
func TestGapInLogs(t *testing.T) {
	const epoch = 3 << 32
	for name, c := range map[string]struct {
		change func(s *single)
		want   string
	}{
		"snapshot from the leader": {func(s *single) {
			s.snapshot(epoch, "/a", "/missed")
			s.log(epoch+1, created(epoch+1, "/b"))
		}, "/a=old /b=new /missed=old at 0x300000001"},
		"in the same epoch": {func(s *single) {
			s.snapshot(8, "/a", "/missed")
			s.log(9, created(9, "/b"))
		}, "/a=old /b=new /missed=old at 0x9"},
		"a torn snapshot is no gap": {func(s *single) {
			s.write(fmt.Sprintf("snapshot.%x", epoch), []byte("ZKSN"))
			s.log(epoch+1, created(epoch+1, "/b"))
		}, "/a=old /b=new at 0x300000001"},
		"a damaged snapshot and a later one": {func(s *single) {
			s.write(fmt.Sprintf("snapshot.%x", epoch), []byte("ZKSN"))
			s.log(epoch+1, created(epoch+1, "/b"))
			s.snapshot(epoch+1, "/a", "/b", "/missed")
		}, "/a=old /b=old /missed=old at 0x300000001"},
		"no transaction since": {func(s *single) { s.snapshot(epoch, "/a", "/missed") }, "/a=old /missed=old at 0x300000000"},
		"purge": {func(s *single) {
			s.log(epoch+1, created(epoch+1, "/b"))
			s.snapshot(epoch+1, "/a", "/b", "/missed")
			s.remove("log.1")
			s.remove("log.5")
			s.remove("snapshot.4")
		}, "/a=old /b=old /missed=old at 0x300000001"},
	} {
		for _, when := range []string{"stopped", "running"} {
			if name == "purge" && when == "running" {
				continue // okapi would have read the purged logs.
			}
			t.Run(name+", okapi "+when, func(t *testing.T) {
				playSingle(t, func(a *followtest.Member, s *single) {
					s.later = []string{"/missed", "/b"}
					s.log(5, deleted(6, "/e"))
					check := func(f *Follower) {
						time.Sleep(10 * follow.RetryInterval)
						s.want(a, "after the gap", c.want)
						wantVerdict(s.t, f, nil)
					}
					s.follow(a, func(f *Follower) {
						if s.want(a, "at first", "/a=old at 0x6"); when == "running" {
							c.change(s)
							check(f)
						}
					})
					if when == "stopped" {
						c.change(s)
						s.follow(a, check)
					}
				})
			})
		}
	}
}

// Each case has the log after zxid 5 as okapi has followed it, and as it is at okapi's next start.
func TestLogsAreComparedWithCopy(t *testing.T) {
	churn := [][]byte{created(6, "/x"), deleted(7, "/x"), created(8, "/x"), deleted(9, "/e")}
	// Only sessions have used the lost zxids again, an hour later.
	sessions := [][]byte{withTime(transaction(8, 0, 6, jute.OpCreateSession, jute.AppendInt32(nil, 4000)), 3_600_000)}
	wrongDigest := [][]byte{withDigest(created(6, "/x"), 42)}
	for name, c := range map[string]struct {
		followed, found [][]byte
		digestDiffered  bool
		want            error
	}{
		"the same":                 {followed: churn, found: churn},
		"another create":           {followed: churn, found: slices.Concat(churn[:2], [][]byte{created(8, "/y")}, churn[3:]), want: errOtherHistory},
		"another delete":           {followed: churn, found: slices.Concat(churn[:3], [][]byte{deleted(9, "/a")}), want: errOtherHistory},
		"only sessions":            {followed: churn[:1], found: sessions, want: errOtherHistory},
		"lost delete":              {followed: [][]byte{deleted(6, "/e")}, found: sessions, want: errOtherHistory},
		"only refused requests":    {followed: churn[:1], found: [][]byte{withTime(refusedCreate(6), 3_600_000)}, want: errOtherHistory},
		"another digest":           {followed: churn[:1], found: wrongDigest, want: errOtherHistory},
		"digests that never match": {followed: churn[:1], found: wrongDigest, digestDiffered: true},
	} {
		t.Run(name, func(t *testing.T) {
			playSingle(t, func(a *followtest.Member, s *single) {
				s.log(6, c.followed...)
				s.follow(a, func(f *Follower) {
					time.Sleep(2 * filePingInterval)
					if err := f.o.Records.Set(s.t.Context(), func(r *follow.Record) { r.DigestDiffered = c.digestDiffered }); err != nil {
						s.t.Error(err)
					}
				})
				s.remove("log.6")
				s.log(6, c.found...)
				s.snapshot(6) // It must not hide the log.
				s.follow(a, func(f *Follower) { wantVerdict(s.t, f, c.want) })
			})
		})
	}
}

// ZooKeeper 3.4 writes its first snapshot only after many transactions.
func TestLogsWithoutSnapshot(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.remove("snapshot.4")
		for range 2 {
			s.follow(a, func(*Follower) { s.want(a, "from the logs", "/a=new /b=new /c=new /d=new /e=new at 0x5") })
		}
	})
	playSingle(t, func(a *followtest.Member, s *single) {
		s.remove("snapshot.4")
		s.remove("log.1")
		s.follow(a, func(*Follower) { s.want(a, "without the first log", "at 0x100000000") })
		s.remove("log.5")
		s.log(1<<32+1, created(1<<32+1, "/a"))
		s.follow(a, func(*Follower) { s.want(a, "without the dataDir of a member", "at 0x100000000") })
		s.write("currentEpoch", []byte("1"))
		s.follow(a, func(*Follower) { s.want(a, "from the log of a member", "/a=new at 0x100000001") })
	})
}

// No transaction has the zxid at which an epoch begins, so the logs of a restored server go past it like healthy ones.
func TestRestoredPastStartOfEpoch(t *testing.T) {
	const epoch = 3 << 32
	for name, restore := range map[string]func(s *single){
		"the snapshot shows it": func(s *single) {
			s.log(epoch+1, created(epoch+1, "/b"))
			s.later = nil
			s.snapshot(epoch+1, "/a", "/b")
		},
		"only the digest shows it": func(s *single) {
			s.log(epoch+1, withDigest(created(epoch+1, "/b"), 42))
			s.later = append(s.later, "/b", "/gone") // The counter of the root shows nothing.
			s.snapshot(epoch+1, "/a", "/b", "/precious")
		},
	} {
		t.Run(name, func(t *testing.T) {
			playSingle(t, func(a *followtest.Member, s *single) {
				s.later = []string{"/precious"}
				s.snapshot(epoch, "/a", "/precious")
				s.follow(a, func(*Follower) { s.want(a, "at first", "/a=old /precious=old at 0x300000000") })
				s.remove("snapshot.300000000")
				s.remove("snapshot.4") // So the logs cannot tell whether the server has had /precious.
				restore(s)
				s.follow(a, func(f *Follower) {
					s.want(a, "after the restore", "/a=old /precious=old at 0x300000000")
					wantVerdict(s.t, f, errOtherHistory)
				})
			})
		})
	}
}

// The restored server lacks the end of an epoch. The next one looks the same in both histories.
func TestLogsSkipNewestWrite(t *testing.T) {
	for name, gone := range map[string][]string{
		"with older logs":    {"log.6"},
		"without older logs": {"log.6", "log.5", "log.1"},
		"without a snapshot": {"log.6", "snapshot.4"},
	} {
		t.Run(name, func(t *testing.T) {
			playSingle(t, func(a *followtest.Member, s *single) {
				s.log(6, created(6, "/precious"))
				s.log(1<<32+1, deleted(1<<32+1, "/a"))
				s.follow(a, func(*Follower) { s.want(a, "at first", "/e=new /precious=new at 0x100000001") })
				for _, file := range gone {
					s.remove(file)
				}
				s.follow(a, func(f *Follower) { wantVerdict(s.t, f, errOtherHistory) })
			})
		})
	}
}

// The backup is a snapshot alone. Later writes hide the loss from a comparison of snapshots.
func TestRestoredFromSnapshotAlone(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.follow(a, func(*Follower) { s.want(a, "at first", "/a=old /e=new at 0x5") })
		s.remove("log.1")
		s.remove("log.5")
		s.log(1<<32+1, created(1<<32+1, "/e"), deleted(1<<32+2, "/e"))
		s.follow(a, func(f *Follower) {
			s.want(a, "after the restore", "/a=old /e=new at 0x5")
			wantVerdict(s.t, f, errOtherHistory)
		})
	})
}

// After a cutover, the tree no longer fits the logs. That must not hide a write at the old server.
func TestWriteInFilesAfterCutover(t *testing.T) {
	playSingle(t, func(a *followtest.Member, s *single) {
		s.follow(a, func(f *Follower) {
			s.want(a, "at first", "/a=old /e=new at 0x5")
			s.answer.Store("")
			if err := f.Cutover.Do(s.t.Context(), follow.Finish, nil); err != nil {
				s.t.Error(err)
			}
			a.Must(&command.Edit{Items: []command.EditItem{{Node: true, Name: "/e", Remove: true}}})
			s.log(5, created(6, "/late"))
			s.answer.Store("Zookeeper version: 3.9.3\nZxid: 0x6\n")
			time.Sleep(3 * follow.ReplacedInterval)
			if err := f.o.Records.Rejection(); err == nil || !strings.Contains(err.Error(), "such as to /late") {
				s.t.Errorf("the verdict is %v", err)
			}
		})
	})
}
