package learners

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
	"github.com/okapi-kv/okapi/internal/zk/quorum"
)

func TestContainersCannotGoBackToOldServers(t *testing.T) {
	leading(t, func(t *testing.T, b *bench) {
		b.must(command.Caller{}, create("/queue", command.FlagContainer))
		conn := b.quorum.dial()
		defer conn.Close()
		go func() { _, _ = io.Copy(io.Discard, conn) }()
		info := jute.AppendInt32(jute.AppendInt64(nil, 7), 0x10000) // of ZooKeeper 3.4
		for _, p := range []quorum.Packet{{Type: quorum.TypeObserverInfo, Data: info}, {Type: quorum.TypeAckEpoch}, {Type: quorum.TypeAck}} {
			if _, err := conn.Write(p.Append(nil)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if err := giveBack(t, b.s, []string{"zk1:2888"}); !strings.Contains(fmt.Sprint(err), "/queue is a container") {
			t.Errorf("got %v, want a refusal", err)
		}
		b.must(command.Caller{}, &command.Multi{Ops: []command.Command{create("/a", command.FlagContainer), create("/b", 0)}})
		if synctest.Wait(); len(b.s.Status()) > 0 {
			t.Error("the server gets a multi that it applies only in part")
		}
	})
}
