package zkfollow

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// While okapi is stopped, a server without digests may get an older data directory, and then more writes. okapi follows
// a server that was not restored. If the restore has lost a change, okapi rejects the server and keeps its copy.
func TestRandomRestoresOfFiles(t *testing.T) {
	effort.Slow(t)
	for seed := range effort.Seeds(50, 3000) {
		playSingle(t, func(m *followtest.Member, s *single) {
			server := newFileServer(s, seed)
			server.play(15)
			// Otherwise the lost changes are part of the first copy. That reads one log, which must have a change.
			if !server.hasEpochs || server.random.IntN(2) == 0 {
				_, _ = server.copyTo(m)
			}
			backup, restore := maps.Clone(server.nodes), server.backUp()
			server.play(5)
			copied, _ := server.copyTo(m)
			isRestored := !maps.Equal(copied, backup) && server.random.IntN(4) > 0
			if isRestored {
				restore()
			}
			server.play(15)
			want := server.nodes
			if isRestored {
				want = copied
			}
			if got, verdict := server.copyTo(m); isRestored != (verdict != nil) || !maps.Equal(got, want) {
				t.Errorf("seed %d:%s\nverdict %v\ngot  %+v\nwant %+v", seed, &server.events, verdict, got, want)
			}
		})
	}
}

// fileServer writes the data directory of a ZooKeeper.
type fileServer struct {
	*single
	fileState
	random *rand.Rand
	// hasEpochs says that it is an ensemble of one, where each start begins an epoch.
	hasEpochs bool
	events    strings.Builder
}

// fileState is what a restore takes back.
type fileState struct {
	nodes tree
	last  txnHeader
	// logZxid names the log for the next transaction.
	logZxid int64
}

func newFileServer(s *single, seed uint64) *fileServer {
	for _, name := range []string{"snapshot.4", "log.1", "log.5"} {
		s.remove(name)
	}
	server := &fileServer{single: s, random: rand.New(rand.NewPCG(seed, 0))}
	server.nodes, server.hasEpochs = tree{"": {}}, server.random.IntN(2) == 0
	server.restart()
	server.writeRandom()
	return server
}

// play runs fewer than n random events.
func (s *fileServer) play(n int) {
	for range s.random.IntN(n) {
		switch s.random.IntN(10) {
		case 0:
			s.restart()
		case 1:
			s.rollLog()
		default:
			s.writeRandom()
		}
	}
	s.report(s.last.zxid)
}

func (s *fileServer) writeRandom() {
	time.Sleep(time.Millisecond)
	s.last = txnHeader{s.last.zxid + 1, time.Now().UnixMilli()}
	before := maps.Clone(s.nodes)
	s.log(s.logZxid, s.nodes.writeRandom(s.random, s.last))
	fmt.Fprintf(&s.events, " %x", s.last.zxid)
	if s.hasEpochs && maps.Equal(s.nodes, before) { // zkfile.Lacks cannot judge a snapshot at a refused request.
		s.writeRandom()
	}
}

// rollLog writes a snapshot, and begins a new log.
func (s *fileServer) rollLog() {
	if s.last.zxid >= s.logZxid {
		s.snapshotWith(s.last.zxid, s.nodes, s.nodes.paths()...)
		s.events.WriteString(" snapshot")
	}
	s.logZxid = s.last.zxid + 1
}

func (s *fileServer) restart() {
	if s.rollLog(); s.hasEpochs {
		s.last.zxid = (s.last.zxid>>32 + 1) << 32
		s.logZxid = s.last.zxid + 1
	}
}

// backUp copies the data directory. restore starts the server with that copy.
func (s *fileServer) backUp() (restore func()) {
	backup, saved := filepath.Join(s.t.TempDir(), "backup"), s.fileState
	saved.nodes = maps.Clone(s.nodes)
	if err := os.CopyFS(backup, os.DirFS(s.folder)); err != nil {
		s.t.Fatal(err)
	}
	s.events.WriteString(" backup")
	return func() {
		if err := errors.Join(os.RemoveAll(s.folder), os.Rename(backup, s.folder)); err != nil {
			s.t.Fatal(err)
		}
		s.events.WriteString(" restore")
		s.fileState = saved
		s.restart()
	}
}

// copyTo runs a follower for some seconds. It returns the copy, and why the follower has rejected the server.
func (s *fileServer) copyTo(m *followtest.Member) (copied tree, verdict error) {
	s.events.WriteString(" follow")
	s.follow(m, func(f *Follower) {
		time.Sleep(4 * follow.RetryInterval)
		verdict = f.o.Records.Rejection()
	})
	copied = tree{}
	m.Read(func(v state.View) {
		v.Znodes(func(path string, z *state.Znode) {
			if !isSystem(path) {
				copied[strings.TrimSuffix(path, "/")] = numbers{z.Czxid, z.Mzxid, z.Pzxid, z.Ctime, z.Mtime, z.Version, z.Creates}
			}
		})
	})
	return copied, verdict
}
