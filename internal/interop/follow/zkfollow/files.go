package zkfollow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A ZooKeeper of one server has no port for other servers. okapi reads its files instead: the newest snapshot, and then
// the logs as they grow. They have all that a leader would send. What is in the log counts as committed, because the
// server applies it when it starts again.
//
// Clients can only read here then: no server takes requests for other servers.

// folders say where the files of a ZooKeeper of one server are.
type folders struct {
	zkfile.Files
	// clients is where clients connect to the server.
	clients string
}

// foldersOf returns the folders among the servers, or nil if there are none. The first one is the dataDir, and the
// second one the dataLogDir. An address beside them is that for clients.
func foldersOf(servers []string) *folders {
	var f folders
	for _, one := range servers {
		switch {
		case !strings.Contains(one, "/"):
			f.clients = one
		case f.DataDir == "":
			f.DataDir = one
		default:
			f.LogDir = one
		}
	}
	if f.DataDir == "" {
		return nil
	}
	if f.clients == "" {
		f.clients = net.JoinHostPort("localhost", clientPort)
	}
	return &f
}

// realLogDir returns the directory of the logs, without symbolic links.
func (w *folders) realLogDir() string {
	named := filepath.Join(cmp.Or(w.LogDir, w.DataDir), "version-2")
	resolved, _ := filepath.EvalSymlinks(named) // It may not exist yet.
	return cmp.Or(resolved, named)
}

// ReadsFiles reports whether these Servers of Options are the folders of a single server. Clients can only read here
// then.
func ReadsFiles(servers []string) bool { return foldersOf(servers) != nil }

const (
	// fileInterval is the time between two looks at the log while nothing is written.
	fileInterval = 50 * time.Millisecond
	// filePingInterval is the longest time between two pings.
	filePingInterval = time.Second
	// fileSpoolBytes is how far the reader may be ahead of the writer.
	fileSpoolBytes = 1 << 20
)

// fileSource gives the events of a ZooKeeper of one server, as quorum.Observer does for an ensemble.
type fileSource struct {
	tail *zkfile.Tail
	// snapshot comes first, if there is one. announced says that Next has returned its event.
	snapshot  []byte
	announced bool
	// unread is a transaction that was read from tail already.
	unread []byte
	// zxid is the highest of all events. The last ping came at pinged, and zxidPinged says that it had this zxid.
	zxid       int64
	pinged     time.Time
	zxidPinged bool
	// whileIdle is called between two looks at the log. An error ends the source.
	whileIdle func(*fileSource) error

	// ending says that the server has stopped: the source ends behind the last transaction.
	ending atomic.Bool
	closed chan struct{}

	// mu is held while the log is read or closed.
	mu       sync.Mutex
	isClosed bool
}

// Next implements eventSource.
func (s *fileSource) Next() (quorum.Event, error) {
	if s.snapshot != nil && !s.announced {
		s.announced = true
		return quorum.Event{Type: quorum.TypeSnapshot, Zxid: s.zxid}, nil
	}
	for {
		ending := s.ending.Load() // before the last look at the log
		transaction, err := s.read()
		switch {
		case err != nil:
			return quorum.Event{}, err
		case transaction != nil:
			s.zxid, s.zxidPinged = max(s.zxid, s.tail.Zxid()), false // The log begins before the snapshot.
			return quorum.Event{Type: quorum.TypeInform, Zxid: s.tail.Zxid(), Data: transaction}, nil
		case ending:
			return quorum.Event{}, cmp.Or(s.tail.CheckEnd(), errStopped)
		case !s.zxidPinged:
			s.zxidPinged, s.pinged = true, time.Now()
			return quorum.Event{Type: quorum.TypePing, Zxid: s.zxid}, nil
		case time.Since(s.pinged) > filePingInterval: // No log is behind a snapshot for so long.
			s.pinged = time.Now()
			return quorum.Event{Type: quorum.TypePing, Zxid: s.zxid}, s.tail.CheckEnd()
		}
		if err := s.whileIdle(s); err != nil {
			return quorum.Event{}, err
		}
		select {
		case <-time.After(fileInterval):
		case <-s.closed:
		}
	}
}

// errStopped says that everything is read.
var errStopped = fmt.Errorf("the ZooKeeper has stopped: %w", io.EOF)

// read returns the next transaction, or nil if there is none yet.
func (s *fileSource) read() (transaction []byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil, net.ErrClosed
	}
	if transaction, s.unread = s.unread, nil; transaction != nil {
		return transaction, nil
	}
	return s.tail.Next()
}

// readAhead reads the first transaction after a zxid, so that a gap before it shows at once.
func (s *fileSource) readAhead(zxid int64) (err error) {
	for s.tail.Zxid() <= zxid || s.unread == nil {
		if s.unread, err = s.tail.Next(); s.unread == nil || err != nil {
			s.unread = nil
			return cmp.Or(err, s.tail.CheckEnd())
		}
	}
	return nil
}

// ReadSnapshot implements eventSource.
func (s *fileSource) ReadSnapshot(to io.Writer) error {
	_, err := to.Write(s.snapshot)
	s.snapshot = nil
	return err
}

// AnswerPing implements eventSource.
func (s *fileSource) AnswerPing(int64, []quorum.ActiveSession) error { return nil }

// Close implements eventSource.
func (s *fileSource) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil
	}
	s.isClosed = true
	close(s.closed)
	return s.tail.Close()
}

// openFiles begins behind the transaction with a zxid. It begins with a snapshot if that is 0, or if the logs lack
// the next one.
func (f *Follower) openFiles(ctx context.Context, where *folders, after int64) (_ *fileSource, err error) {
	s := &fileSource{zxid: after, closed: make(chan struct{}), whileIdle: func(s *fileSource) error { return f.compareWithServer(ctx, where, s.zxid) }}
	if err = zkfile.ErrPurged; after != 0 {
		err = follow.InTurn(
			func() error { return f.checkNewestWrite(where) },
			func() (err error) { s.tail, err = zkfile.OpenTail(where.Files, after); return err },
			func() error { return f.checkLogs(s, after) },
			func() error { return s.readAhead(after) },
		)
	}
	if errors.Is(err, zkfile.ErrPurged) {
		if s.tail != nil {
			_ = s.tail.Close() // It was only read.
		}
		if s.snapshot, s.zxid, err = zkfile.Snapshot(where.Files); err == nil {
			s.tail, err = zkfile.OpenTail(where.Files, s.zxid)
		}
	}
	if err != nil && s.tail != nil {
		_ = s.tail.Close() // It was only read.
	}
	if errors.Is(err, zkfile.ErrReplaced) {
		err = errOtherHistory
	}
	if errors.Is(err, errOtherHistory) { // After an undo, the server may have yet to write its last transactions.
		if answer, _ := f.ask(ctx, where.clients); strings.Contains(answer, "\nMode: observer") {
			err = errors.New("the server still follows okapi: start it with its old zoo.cfg")
		}
	}
	return s, err
}
