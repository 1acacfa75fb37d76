package zkfollow

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// eventSource is a connection to the leader of a ZooKeeper, or the files of a single server. See quorum.Observer.
type eventSource interface {
	Next() (quorum.Event, error)
	ReadSnapshot(to io.Writer) error
	AnswerPing(zxid int64, active []quorum.ActiveSession) error
	Close() error
}

// reader reads everything that the ZooKeeper's leader sends, at once.
type reader struct {
	source  eventSource
	waiting *follow.Spool
	folder  string
	// askedAt is when the last barrier was sent, or the connection was made. All that the leader had committed at
	// completeAt has come.
	askedAt, completeAt time.Time
	gotSnapshot         bool
	// committed gets nil when all that the leader has sent is committed, or else why the connection has ended. Only the
	// first value counts.
	committed chan error

	// pinged is the zxid of the last ping. It can be that of a proposal.
	pinged int64

	mu sync.Mutex
	// snapshot is the last snapshot that was sent.
	snapshot *os.File
}

func newReader(source eventSource, waiting *follow.Spool, folder string) *reader {
	r := &reader{source: source, waiting: waiting, folder: folder, askedAt: time.Now(), committed: make(chan error, 1)}
	if _, isLeader := source.(*quorum.Observer); !isLeader {
		r.setCommitted(nil)
	}
	return r
}

// awaitCommitted waits until the leader has a quorum. A new leader sends its whole log before that, and the ensemble
// drops the uncommitted end if that leader fails.
func (r *reader) awaitCommitted(ctx context.Context) error {
	select {
	case err := <-r.committed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *reader) setCommitted(err error) {
	select {
	case r.committed <- err:
	default:
	}
}

// run reads until the connection ends, and returns why. It closes the connection, because the leader keeps what nobody
// reads.
func (r *reader) run(ctx context.Context) (end error) {
	defer r.source.Close()
	defer func() { r.setCommitted(end) }()
	for {
		e, err := r.source.Next()
		if err == nil && e.Type == quorum.TypeUpToDate {
			r.setCommitted(nil)
		}
		if err == nil && e.Type == quorum.TypeSnapshot {
			r.gotSnapshot, err = true, r.keepSnapshot()
		}
		if err == nil && r.passBarrier(e.Type) {
			continue
		}
		if err == nil && e.Type == quorum.TypePing {
			r.pinged = e.Zxid
			err = r.source.AnswerPing(e.Zxid, nil)
		}
		if _, readsFiles := r.source.(*fileSource); err == nil && readsFiles {
			err = r.waiting.AwaitRoom(ctx, fileSpoolBytes)
		}
		if err == nil {
			err = r.waiting.Add(follow.SpoolEvent{Type: int32(e.Type), Position: e.Zxid, Data: e.Data})
		}
		if err != nil {
			return err
		}
	}
}

// barrierInterval is the time between two barriers. The last one before an end may be barrierAgeMax old.
const barrierInterval, barrierAgeMax = 250 * time.Millisecond, 2 * time.Second

// barrierWaitMax is how long a barrier may be without an answer at the end. The network may have lost transactions in
// that time, and a closed socket does not send them again. The limit leaves a small JVM the time to exit.
const barrierWaitMax = 500 * time.Millisecond

// passBarrier notes how far the stream is behind, and reports whether an event has no other use. A barrier asks for a
// session that does not exist. The answer comes behind all committed transactions. A sync would need a majority.
func (r *reader) passBarrier(event quorum.PacketType) bool {
	leader, is := r.source.(*quorum.Observer)
	if is && (event == quorum.TypeRevalidate || event == quorum.TypeUpToDate) {
		r.completeAt, r.askedAt = r.askedAt, time.Now().Add(barrierInterval)
		time.AfterFunc(barrierInterval, func() { _ = leader.Send(revalidatePacket(0, 0)) }) // Next gets the error too.
	}
	return event == quorum.TypeRevalidate
}

// isWhole reports whether the stream has just ended with all that the leader had. A leader that stops, or that drops a
// slow observer, discards what it has not sent yet (LearnerHandler.shutdown).
//
// A leader closes the connection itself when its followers stop. The only voter falls silent first, while the system
// frees its memory.
func (r *reader) isWhole(end error, isOnlyVoter bool) bool {
	if _, isLeader := r.source.(*quorum.Observer); !isLeader {
		return isClosed(end)
	}
	wasAnswering := isOnlyVoter || time.Since(r.askedAt) < barrierWaitMax
	return isClosed(end) && time.Since(r.completeAt) < barrierAgeMax && wasAnswering
}

func isClosed(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) }

// keepSnapshot writes a snapshot to a file.
func (r *reader) keepSnapshot() error {
	file, err := follow.UnnamedFile(r.folder)
	if err != nil {
		return err
	}
	if err := r.source.ReadSnapshot(file); err != nil {
		_ = file.Close() // It has no name, so nothing is left.
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.snapshot = file
	return nil
}

// takeSnapshot returns the content of the last snapshot, and closes its file.
func (r *reader) takeSnapshot() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	file := r.snapshot
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, info.Size())
	_, err = file.ReadAt(b, 0)
	return b, err
}

// dropSnapshot frees the disk space of a snapshot that was not taken. Call it after run has returned.
func (r *reader) dropSnapshot() {
	if r.snapshot != nil {
		_ = r.snapshot.Close() // It is closed already if it was taken.
	}
}
