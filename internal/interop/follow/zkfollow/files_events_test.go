package zkfollow

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// TestFilesUnderEvents follows a healthy server through writes, new logs, restarts of both sides, late mounts, and a
// move of its directory. okapi never rejects it. It says equal, and cuts over, if and only if it has each write.
func TestFilesUnderEvents(t *testing.T) {
	effort.Slow(t)
	for seed := range effort.Seeds(20, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			playSingle(t, func(a *followtest.Member, s *single) {
				w := &fileEvents{single: s, random: rand.New(rand.NewPCG(seed, 0)), zxid: 5, logged: 5, begins: 5}
				for left := 2; left >= 0; left-- {
					w.play() // while okapi is stopped
					mount := w.unmount()
					s.follow(a, func(f *Follower) {
						time.Sleep(time.Duration(w.random.IntN(3)) * time.Second)
						mount()
						w.checkStatus(f)
						w.play()
						if w.checkStatus(f); left == 0 {
							w.checkCutover(a, f)
						}
					})
				}
			})
		})
	}
}

// fileEvents plays the server. zxid is its last one, and logged the last one in the directory that okapi reads.
type fileEvents struct {
	*single
	random               *rand.Rand
	zxid, logged, begins int64
	hasMoved             bool
}

func (w *fileEvents) play() {
	for range w.random.IntN(10) {
		switch n := w.random.IntN(60); {
		case n == 0:
			w.hasMoved = true
		case n < 10:
			w.restart()
		case n < 25:
			w.begins = w.zxid + 1
		case n < 35:
			time.Sleep(time.Duration(w.random.IntN(3000)) * time.Millisecond)
		default:
			w.create()
		}
	}
}

func (w *fileEvents) restart() {
	for _, answer := range []string{notServing, "", notServing} {
		w.answer.Store(answer)
		time.Sleep(time.Second)
	}
	w.begins = w.zxid + 1
	w.report(w.zxid)
}

func (w *fileEvents) create() {
	if w.zxid++; !w.hasMoved {
		w.logged = w.zxid
		w.log(w.begins, created(w.zxid, fmt.Sprint("/n", w.zxid)))
	}
	w.report(w.zxid)
}

// unmount hides the files until mount is called.
func (w *fileEvents) unmount() (mount func()) {
	rename := func(from, to string) {
		if err := os.Rename(filepath.Join(w.folder, from), filepath.Join(w.folder, to)); err != nil {
			w.t.Error(err)
		}
	}
	rename("version-2", "away")
	return func() { rename("away", "version-2") }
}

// checkStatus does what "okapi follow status" does, once okapi has had time to open the files.
func (w *fileEvents) checkStatus(f *Follower) {
	time.Sleep(follow.RetryInterval + 2*fileInterval)
	copied := f.copiedZxid()
	_, err := f.CountClients(w.t.Context())
	at := f.Status()
	if isEqual := at.Server != "" && at.Sent == copied; isEqual != (w.logged == w.zxid) || err != nil || f.o.Records.Rejection() != nil {
		w.t.Errorf("the server is at %#x, its files at %#x, and the copy at %#x. The status is %+v, %v", w.zxid, w.logged, copied, at, err)
	}
}

func (w *fileEvents) checkCutover(a *followtest.Member, f *Follower) {
	if !w.hasMoved { // okapi cannot know of writes elsewhere after its last question.
		w.begins = w.zxid + 1
		w.create()
	}
	isOlder := w.random.IntN(5) == 0
	if isOlder { // It runs on a backup in another directory.
		w.report(1)
		time.Sleep(follow.HopelessInterval + reachInterval)
	} else if w.hasMoved && w.random.IntN(2) == 0 { // It is back in the old one.
		w.report(w.logged)
		_, _ = f.CountClients(w.t.Context())
	}
	w.answer.Store(notServing)
	time.Sleep(time.Duration(w.random.IntN(2)) * 2 * reachInterval)
	w.answer.Store("")
	err := f.Cutover.Do(w.t.Context(), follow.Finish, nil)
	if (err == nil) != (w.logged == w.zxid && !isOlder) || err == nil && int64(strings.Count(a.Tree(), "/n")) != w.zxid-5 {
		w.t.Errorf("the server is at %#x, and its files at %#x. The cutover returns %v, with %s", w.zxid, w.logged, err, a.Tree())
	}
}
