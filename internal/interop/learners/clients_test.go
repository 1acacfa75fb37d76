package learners

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

func TestAnySASLUser(t *testing.T) {
	for scheme, want := range map[string]int32{"sasl": 1, "digest": 0} {
		leading(t, func(t *testing.T, b *bench) {
			shared := create("/a", 0)
			shared.ACL = []command.ACL{{Perms: command.PermAll, Scheme: "sasl", ID: "shared"}}
			b.must(command.Caller{}, shared)
			o := b.join(t, 0)
			defer o.from.Close()
			o.request(5, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000))
			header := jute.AppendInt32(jute.AppendInt32(jute.AppendInt64(nil, 5), 1), int32(jute.OpSetData))
			set := (&jute.SetDataRequest{Path: "/a"}).Append(header)
			if err := o.from.Send(&quorum.Packet{Type: quorum.TypeRequest, Data: set, Identities: []quorum.Identity{{Scheme: scheme, ID: "app"}}}); err != nil {
				t.Fatal(err)
			}
			o.until(quorum.TypeInform)
			b.Read(func(v state.View) {
				if stat, _ := v.Exists(&command.Caller{}, "/a"); stat.Version != want {
					t.Errorf("after a write with %s, the version is %d, want %d", scheme, stat.Version, want)
				}
			})
		})
	}
}

// A write that arrives after the end of its session must not take memory for as long as the observer stays.
func TestLateWriteIsForgotten(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		o := b.join(t, 0)
		defer o.from.Close()
		o.request(5, 0, jute.OpCreateSession, jute.AppendInt32(nil, 4000))
		o.request(5, 1, jute.OpCloseSession, nil)
		o.request(5, 2, jute.OpSetData, (&jute.SetDataRequest{Path: "/", Version: -1}).Append(nil))
		for range joinMax/pingInterval + 2 {
			o.until(quorum.TypePing)
		}
		for l := range b.s.learners {
			l.mu.Lock()
			if len(l.sessions)+len(l.ended) > 0 {
				t.Errorf("the sessions %v and %v are kept, want none", l.sessions, l.ended)
			}
			l.mu.Unlock()
		}
	})
}
