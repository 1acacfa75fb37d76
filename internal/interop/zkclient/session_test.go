package zkclient

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// The address of a replaced server may lead to okapi by now. Its zxid shows that, and the session must stay.
func TestCloseSessionOnlyAtExpectedServer(t *testing.T) {
	const limit = 100
	resumed := (&jute.ConnectResponse{TimeoutMS: 4000, SessionID: 7}).Append(nil)
	pong := func(zxid int64, code jute.ErrorCode) []byte {
		return (&jute.ReplyHeader{Xid: jute.XidPing, Zxid: zxid, Err: code}).Append(nil)
	}
	for name, c := range map[string]struct {
		replies                [][]byte
		closes, fails, refuses bool
	}{
		"expected": {replies: [][]byte{resumed, pong(limit-1, jute.CodeOK), (&jute.ReplyHeader{Xid: 1}).Append(nil)}, closes: true},
		"expired":  {replies: [][]byte{(&jute.ConnectResponse{}).Append(nil)}},
		"newer":    {replies: [][]byte{resumed, pong(limit, jute.CodeOK)}, fails: true},
		"login":    {replies: [][]byte{resumed, pong(0, jute.CodeNoAuth)}, fails: true, refuses: true},
		"large":    {replies: [][]byte{append(resumed, make([]byte, replyMax)...)}, fails: true},
	} {
		var replies []byte
		for _, reply := range c.replies {
			replies = jute.AppendBytes(replies, reply)
		}
		var sent bytes.Buffer
		_, err := CloseSession(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(replies), &sent}, &jute.ConnectRequest{SessionID: 7}, limit)
		closes := bytes.HasSuffix(sent.Bytes(), jute.AppendInt32(nil, int32(jute.OpCloseSession)))
		if closes != c.closes || (err != nil) != c.fails || errors.Is(err, ErrRefused) != c.refuses {
			t.Errorf("%s: the session is closed: %t, and the error is %v", name, closes, err)
		}
	}
}
