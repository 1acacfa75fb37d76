package load

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestZooKeeperRequests checks that this package encodes requests like the records of package jute.
func TestZooKeeperRequests(t *testing.T) {
	acl := []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}
	create := func(path, data string) []byte {
		return (&jute.CreateRequest{Path: path, Data: []byte(data), ACL: acl}).Append(nil)
	}
	header, end := jute.MultiHeader{Type: jute.OpCreate, Err: -1}, jute.MultiEnd()
	c := zooKeeperWire{sent: make([]int, 2), acl: jute.AppendACLs(nil, acl)}
	for i, one := range []struct {
		r    Request
		op   jute.OpCode
		want []byte
	}{
		{Request{Kind: Create, Key: []byte("/a"), Value: []byte("x")}, jute.OpCreate, create("/a", "x")},
		{Request{Kind: CreateAll, Batch: []Write{{[]byte("/b"), []byte("y")}, {[]byte("/c"), []byte{}}}}, jute.OpMulti,
			end.Append(append(header.Append(append(header.Append(nil), create("/b", "y")...)), create("/c", "")...))},
		{Request{Kind: SetData, Key: []byte("/a"), Value: []byte("x")}, jute.OpSetData, (&jute.SetDataRequest{Path: "/a", Data: []byte("x"), Version: -1}).Append(nil)},
		{Request{Kind: GetData, Key: []byte("/a")}, jute.OpGetData, (&jute.PathWatchRequest{Path: "/a"}).Append(nil)},
		{Request{Kind: Children, Key: []byte("/a")}, jute.OpGetChildren, (&jute.PathWatchRequest{Path: "/a"}).Append(nil)},
		{Request{Kind: Delete, Key: []byte("/a")}, jute.OpDelete, (&jute.PathVersionRequest{Path: "/a", Version: -1}).Append(nil)},
		{Request{Kind: AddWatch, Key: []byte("/a")}, jute.OpAddWatch, (&jute.WatchRequest{Path: "/a"}).Append(nil)},
		{Request{Kind: closeSession}, jute.OpCloseSession, nil},
	} {
		c.request(i%2, &one.r)
		body := append((&jute.RequestHeader{Xid: int32(i + 1), Op: one.op}).Append(nil), one.want...)
		want := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
		if got := c.output(); !bytes.Equal(got, want) {
			t.Errorf("request %d is\n%q, want\n%q", i, got, want)
		}
	}
	c.idle()
	if got, want := c.output(), []byte("\x00\x00\x00\x08\xff\xff\xff\xfe\x00\x00\x00\x0b"); !bytes.Equal(got, want) || len(c.output()) > 0 {
		t.Errorf("a ping is %q, want %q", got, want)
	}
}

// heard notes the answers that it gets.
type heard struct{ all []string }

func (h *heard) message(place int, body []byte) {
	h.all = append(h.all, fmt.Sprintf("%d: %x", place, body))
}
func (h *heard) end(place int, err error) {
	h.all = append(h.all, fmt.Sprintf("%d ends: %v", place, err))
}

// answerOf returns an answer of a ZooKeeper server.
func answerOf(xid int32, code jute.ErrorCode, body ...byte) []byte {
	return jute.EndFrame(append((&jute.ReplyHeader{Xid: xid, Err: code}).Append(jute.BeginFrame(nil)), body...), 0)
}

// TestZooKeeperAnswers: answers belong to the requests in their order. Events, pings and logins come between them.
func TestZooKeeperAnswers(t *testing.T) {
	const noNode = jute.CodeNoNode
	asked := func() *zooKeeperWire {
		c := &zooKeeperWire{sent: make([]int, 2)}
		c.request(1, &Request{Kind: GetData})
		c.request(0, &Request{Kind: GetData})
		return c
	}
	whole := slices.Concat(answerOf(1, 0, 7), answerOf(xidPing, 0), answerOf(xidAuth, noNode), answerOf(-1, 0, 9), answerOf(2, noNode))
	for cut := range len(whole) { // It arrives in two parts.
		c, got := asked(), new(heard)
		in := inbox{buf: bytes.Clone(whole), to: cut}
		first := c.take(&in, got)
		in.to = len(whole)
		if err := errors.Join(first, c.take(&in, got)); err != nil {
			t.Fatalf("in two parts, the first of %d bytes: %v", cut, err)
		}
		want := []string{"1: 0000000007", "1 ends: <nil>", "-1: 09", "0: ffffff9b", "0 ends: <nil>"}
		if diff := cmp.Diff(want, got.all); diff != "" || c.authenticated == nil || *c.authenticated != noNode || len(in.left()) > 0 {
			t.Fatalf("in two parts, the first of %d bytes: login %v, %d bytes are left (-want +got):\n%s", cut, c.authenticated, len(in.left()), diff)
		}
	}
	for name, b := range map[string][]byte{
		"the server answers request 2, and 1 was next": answerOf(2, 0), "the server answers request 0, and 1 was next": answerOf(0, 0),
		errAnswer.Error(): {0, 0, 0, 15, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}, "what listens there does not speak ZooKeeper's protocol": []byte("HTTP/1.1 400"),
	} {
		if err := asked().take(&inbox{buf: b, to: len(b)}, new(heard)); err == nil || err.Error() != name {
			t.Errorf("%q: %v, want %s", b, err, name)
		}
	}
	c := asked()
	b := slices.Concat(answerOf(1, 0), answerOf(2, 0), answerOf(3, 0))
	if err := c.take(&inbox{buf: b, to: len(b)}, new(heard)); err == nil {
		t.Error("an answer without a request is taken")
	}
}

// TestZooKeeperLogin: a connection needs a session, and the server must accept the user.
func TestZooKeeperLogin(t *testing.T) {
	for _, c := range []struct {
		session int64
		user    string
		code    jute.ErrorCode
		want    string
	}{
		{7, "", 0, ""}, {7, "ann:secret", jute.CodeOK, ""}, {7, "ann:secret", jute.CodeNoAuth, "the server does not take the user"}, {0, "", 0, "the server opens no session"},
	} {
		here, there := net.Pipe()
		var login []byte
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			read := func() []byte {
				size := make([]byte, jute.FrameHeaderBytes)
				_, err := io.ReadFull(there, size)
				body := make([]byte, binary.BigEndian.Uint32(size))
				if _, bodyErr := io.ReadFull(there, body); err != nil || bodyErr != nil {
					t.Errorf("the server reads a request: %v, %v", err, bodyErr)
				}
				return body
			}
			read()
			answer := jute.ConnectResponse{SessionID: c.session, Password: make([]byte, 16)}
			_, _ = there.Write(jute.EndFrame(answer.Append(jute.BeginFrame(nil)), 0))
			if c.user != "" {
				login = read()
				_, _ = there.Write(answerOf(xidAuth, c.code))
			}
		}()
		_, err := newZooKeeper(&link{socket: here}, c.user, 1)
		<-ended
		if (err == nil) != (c.want == "") || err != nil && err.Error() != c.want || !bytes.HasSuffix(login, []byte(c.user)) {
			t.Errorf("session %d, user %q: %v, want %q; the server gets %q", c.session, c.user, err, c.want, login)
		}
		_, _ = here.Close(), there.Close()
	}
}

// TestZooKeeperChecks: an answer must have what its request expects.
func TestZooKeeperChecks(t *testing.T) {
	text := func(s string) []byte { return jute.AppendString(nil, s) }
	for i, c := range []struct {
		r    Request
		code jute.ErrorCode
		body []byte
		want string // part of the error
	}{
		{Request{Kind: Create, Key: []byte("/a")}, 0, text("/a"), ""},
		{Request{Kind: Create, Key: []byte("/a")}, 0, text("/b"), "the answer for /a does not have what was written"},
		{Request{Kind: Create, Key: []byte("/a")}, 0, text("/a")[:5], errAnswer.Error()},
		{Request{Kind: Create, Key: []byte("/a")}, 0, []byte{0xff, 0xff, 0xff, 0xff}, errAnswer.Error()},
		{Request{Kind: GetData, Value: []byte("x")}, 0, text("x"), ""},
		{Request{Kind: GetData, Value: []byte("x")}, 0, text("y"), "does not have what was written"},
		{Request{Kind: GetData}, 0, text(""), ""},
		{Request{Kind: CreateAll, Batch: []Write{{Key: []byte("/a")}}}, 0, []byte{0, 0, 0, 1}, ""},
		{Request{Kind: CreateAll, Batch: []Write{{Key: []byte("/a")}}}, 0, []byte{0xff, 0xff, 0xff, 0xff}, "/a and others were not created"},
		{Request{Kind: Children, Key: []byte("/a"), Want: 2}, 0, []byte{0, 0, 0, 2}, ""},
		{Request{Kind: Children, Key: []byte("/a"), Want: 2}, 0, []byte{0, 0, 0, 1}, "/a has 1 children, want at least 2"},
		{Request{Kind: SetData}, 0, nil, ""},
		{Request{Kind: Delete, Key: []byte("/a")}, jute.CodeNoNode, nil, "/a: there is no such znode"},
		{Request{Kind: Delete, Lenient: true}, jute.CodeNoNode, nil, ""},
		{Request{Kind: Delete, Lenient: true}, jute.CodeNotEmpty, nil, ""},
		{Request{Kind: Create, Lenient: true}, jute.CodeNodeExists, nil, ""},
		{Request{Kind: Create, Lenient: true}, jute.CodeNoAuth, nil, "the ACL does not let this user in"},
		{Request{Kind: Create}, jute.CodeNodeExists, nil, "the znode is there already"},
		{Request{Kind: Create}, jute.CodeQuotaExceeded, nil, "the quota is full"},
		{Request{Kind: AddWatch}, jute.CodeUnimplemented, nil, "the server does not know such requests"},
		{Request{Kind: AddWatch}, -99, nil, "ZooKeeper's error -99"},
	} {
		err := new(zooKeeperWire).check(&c.r, append(jute.AppendInt32(nil, int32(c.code)), c.body...))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("answer %d: %v, want %q", i, err, c.want)
		}
	}
}
