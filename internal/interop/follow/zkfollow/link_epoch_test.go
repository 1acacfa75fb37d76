package zkfollow

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// A client resumes its session although nobody has written in the leader's epoch. It may have seen the first zxid of
// that epoch. The leader names that zxid if it has no transactions in memory, and else its last transaction.
func TestAttachInEpochWithoutTransaction(t *testing.T) {
	const last, begin = 1<<32 + 1, 2 << 32
	for _, named := range []int64{begin, last} {
		synctest.Test(t, func(t *testing.T) {
			s, a := &source{t, make(chan net.Conn, 1)}, followtest.NewMember()
			a.Must(&command.Follow{Term: 1, Phase: command.Copying})
			a.Must(&command.Follow{Term: 1, Phase: command.Following, Zxid: last - 1})
			a.Must(&command.Replay{Term: 1, Zxid: last, Changes: []command.Change{{Kind: command.ChangeOpen, Owner: 9, Timeout: 4000}}})
			w := &forwarding{t: t, a: a, zxid: begin}
			w.f = NewForwarder(withRecords(Options{Servers: []string{"zk1:2888"}, Member: a, Log: slog.New(slog.DiscardHandler), Dial: s.dial}), 7)
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go func() { _ = w.f.Run(ctx) }()
			attached := w.submit(0, &command.AttachSession{ID: 9, Timeout: 4000})
			w.l = s.acceptInEpoch(begin, named)
			w.l.skip(4 + 8 + 4 + 12 + 4)
			if _, err := w.l.in.Peek(1); err != nil {
				t.Fatalf("%#x: the client waits, and nothing makes a transaction: %v", named, err)
			}
			w.l.send(quorum.TypeRevalidate, -1, jute.AppendBool(jute.AppendInt64(nil, 9), true))
			if synctest.Wait(); len(attached) > 0 {
				t.Fatalf("%#x: the client has an answer from the last epoch: %+v", named, <-attached)
			}
			w.commit(w.receive(), jute.OpCloseSession, nil)
			if o := <-attached; o.err != nil || o.result.Code != state.OK || o.result.Zxid < begin {
				t.Errorf("%#x: got %+v, want the session, in the new epoch", named, o)
			}
			_ = w.l.Close()
		})
	}
}

// acceptInEpoch accepts a Forwarder in the epoch that begins at a zxid, and names the zxid where the log ends.
func (s *source) acceptInEpoch(begin, named int64) *sourceConn {
	l, _ := s.handshake(begin)
	l.send(quorum.TypeTruncate, named, nil)
	l.send(quorum.TypeNewLeader, begin, nil)
	l.skip(4 + 8 + 4 + 4)
	l.send(quorum.TypeUpToDate, -1, nil)
	return l
}
