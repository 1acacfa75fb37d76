package learners

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

// TestLeaderChangesWhileGivingBack: if the leader ends while it gives the znodes back, the next one brings the old
// servers up to date. Otherwise they would go on without acknowledged changes.
func TestLeaderChangesWhileGivingBack(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, create("/a", 0))
		o, has := b.join(t, 0), int64(0)
		b.Read(func(v state.View) { has = v.Zxid() })
		_ = o.from.Close() // with the old leader
		b.must(command.Caller{}, create("/acknowledged", 0))
		b.must(command.Caller{}, &command.Follow{Term: 1, Phase: command.GivenBack, Servers: []string{"zk1:2888"}})
		if _, err := quorum.Observe(b.quorum.dial(), 7, has, time.Minute); err != nil {
			t.Errorf("an old server cannot get /acknowledged any more: %v", err)
		}
	})
}

// TestClientsWriteWhileGivingBack: an observer keeps its connection when its clients write although nobody can. These
// clients wait.
func TestClientsWriteWhileGivingBack(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, &command.OpenSession{ID: 8, Timeout: 4000})
		b.must(command.Caller{}, &command.OpenSession{ID: 9, Timeout: 4000})
		o := b.join(t, 0)
		defer o.from.Close()
		write := func(who string, session int64, want jute.ErrorCode) {
			t.Helper()
			set := (&jute.SetDataRequest{Path: "/", Version: -1}).Append(nil)
			if got := jute.ErrorCode(o.request(session, 1, jute.OpSetData, set).Error); got != want {
				t.Errorf("%s gets the error %d, want %d", who, got, want)
			}
		}
		attach := func(session int64) {
			t.Helper()
			if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRevalidate, Zxid: -1, Data: jute.AppendInt32(jute.AppendInt64(nil, session), 4000)}); err != nil {
				t.Fatal(err)
			}
			if answer := o.until(quorum.TypeRevalidate).Data; answer[len(answer)-1] != 1 {
				t.Errorf("session %d has ended", session)
			}
		}
		attach(8)
		write("a client whose session has just ended", 10, jute.CodeSessionExpired)
		write("a client that has moved to another server", 9, jute.CodeSessionMoved)
		b.must(command.Caller{}, &command.Follow{Term: 1, Phase: command.GivenBack, Servers: []string{"zk1:2888"}})
		attach(9)
		for _, session := range []int64{8, 9} { // One was there, and one comes.
			data := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, session), 2), int32(jute.OpSetData))
			data = (&jute.SetDataRequest{Path: "/", Version: -1}).Append(data)
			if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRequest, Zxid: -1, Data: data}); err != nil {
				t.Fatal(err)
			}
		}
		o.last = nil
		o.until(quorum.TypePing)
		if o.last != nil {
			t.Errorf("a client gets the answer %x, and should wait", o.last)
		}
		if got := jute.ErrorCode(o.request(11, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000)).Error); got != jute.CodeSessionMoved {
			t.Errorf("a new client gets the error %d", got)
		}
	})
}

// TestObserversLeaveTogether: once a server has stopped after a rollback, the ZooKeeper may run again, and end the
// sessions at the others.
func TestObserversLeaveTogether(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		first, second := b.join(t, 0), b.join(t, 0)
		defer second.from.Close()
		b.must(command.Caller{}, &command.Follow{Term: 1, Phase: command.GivenBack, Servers: []string{"zk1:2888"}})
		b.must(command.Caller{}, &command.Follow{Term: 1, Phase: command.Following})
		synctest.Wait()
		_ = first.from.Close()
		synctest.Wait()
		if e, err := second.from.Next(); err == nil {
			t.Errorf("the other server still gets %+v", e)
		}
		if _, err := quorum.Observe(b.quorum.dial(), 7, 0, time.Minute); err == nil {
			t.Error("a server can come back")
		}
	})
}
