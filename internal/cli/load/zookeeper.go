package load

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// sessionTimeout is the timeout that sessions request.
const sessionTimeout = 30 * time.Second

// Special xids, for requests that do not come from a caller.
const (
	xidPing = -2
	xidAuth = -4
)

// zooKeeperWire is the client's half of a ZooKeeper session.
type zooKeeperWire struct {
	out []byte
	// sent has the places of pending requests. The place of the request with xid n is at (n-1)%len(sent). Answers come
	// in the order of the requests.
	sent           []int
	last, answered int32
	acl            []byte // allows everything to everybody
	authenticated  *jute.ErrorCode
}

// newZooKeeper opens a session. It logs in if there is a user.
func newZooKeeper(l *link, user string, places int) (wire, error) {
	c := &zooKeeperWire{sent: make([]int, places), acl: jute.AppendACLs(nil, []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}})}
	hello := jute.ConnectRequest{TimeoutMS: int32(sessionTimeout.Milliseconds()), Password: make([]byte, 16)}
	c.out = jute.EndFrame(hello.Append(jute.BeginFrame(nil)), 0)
	err := l.flush(c)
	var frame []byte
	for frame == nil && err == nil {
		if err = l.in.fill(l.socket); err == nil {
			frame, err = nextFrame(&l.in)
		}
	}
	if err != nil {
		return nil, err
	}
	var r jute.Reader
	var got jute.ConnectResponse
	r.Reset(frame)
	if got.Decode(&r); r.Err() != nil || got.SessionID == 0 {
		return nil, errors.New("the server opens no session")
	}
	if user == "" {
		return c, nil
	}
	return c, c.authenticate(l, user)
}

// authenticate logs in by "addauth digest".
func (c *zooKeeperWire) authenticate(l *link, user string) error {
	b := jute.AppendInt32(jute.AppendInt32(jute.BeginFrame(nil), xidAuth), int32(jute.OpAuth))
	c.out = jute.EndFrame(jute.AppendString(jute.AppendString(jute.AppendInt32(b, 0), "digest"), user), 0)
	err := l.flush(c)
	for err == nil && c.authenticated == nil {
		if err = l.in.fill(l.socket); err == nil {
			err = c.take(&l.in, nil)
		}
	}
	if err == nil && *c.authenticated != jute.CodeOK {
		err = errors.New("the server does not take the user")
	}
	return err
}

// begin appends the header of a request.
func (c *zooKeeperWire) begin(xid int32, op jute.OpCode) []byte {
	return jute.AppendInt32(jute.AppendInt32(jute.BeginFrame(c.out), xid), int32(op))
}

// request implements wire.
func (c *zooKeeperWire) request(place int, r *Request) {
	start := len(c.out)
	c.last++
	c.sent[int(c.last-1)%len(c.sent)] = place
	b := c.begin(c.last, opOf(r.Kind))
	switch r.Kind {
	case Create:
		b = c.addCreate(b, r.Key, r.Value)
	case CreateAll:
		for i := range r.Batch {
			b = c.addCreate((&jute.MultiHeader{Type: jute.OpCreate, Err: -1}).Append(b), r.Batch[i].Key, r.Batch[i].Value)
		}
		end := jute.MultiEnd()
		b = end.Append(b)
	case SetData:
		b = jute.AppendInt32(jute.AppendBytes(jute.AppendBytes(b, r.Key), r.Value), -1)
	case GetData, Children:
		b = jute.AppendBool(jute.AppendBytes(b, r.Key), false)
	case Delete:
		b = jute.AppendInt32(jute.AppendBytes(b, r.Key), -1)
	case AddWatch:
		b = jute.AppendInt32(jute.AppendBytes(b, r.Key), 0) // a persistent watch that is not recursive
	}
	c.out = jute.EndFrame(b, start)
}

func opOf(kind Kind) jute.OpCode {
	switch kind {
	case Create:
		return jute.OpCreate
	case CreateAll:
		return jute.OpMulti
	case SetData:
		return jute.OpSetData
	case GetData:
		return jute.OpGetData
	case Children:
		return jute.OpGetChildren
	case Delete:
		return jute.OpDelete
	case AddWatch:
		return jute.OpAddWatch
	}
	return jute.OpCloseSession
}

// addCreate appends a CreateRequest.
func (c *zooKeeperWire) addCreate(b, path, value []byte) []byte {
	return jute.AppendInt32(append(jute.AppendBytes(jute.AppendBytes(b, path), value), c.acl...), 0)
}

// output implements wire.
func (c *zooKeeperWire) output() []byte {
	b := c.out
	c.out = c.out[:0]
	return b
}

// idle implements wire. It sends a ping, which keeps the session alive.
func (c *zooKeeperWire) idle() {
	start := len(c.out)
	c.out = jute.EndFrame(c.begin(xidPing, jute.OpPing), start)
}

// nextFrame returns the next complete message, or nil.
func nextFrame(in *inbox) ([]byte, error) {
	b := in.left()
	if len(b) < jute.FrameHeaderBytes {
		return nil, nil
	}
	size := int(int32(binary.BigEndian.Uint32(b)))
	if size < 0 || size > 1<<30 {
		return nil, errors.New("what listens there does not speak ZooKeeper's protocol")
	}
	if b = b[jute.FrameHeaderBytes:]; len(b) < size {
		return nil, nil
	}
	in.use(jute.FrameHeaderBytes + size)
	return b[:size], nil
}

// take implements wire.
func (c *zooKeeperWire) take(in *inbox, to answerHandler) error {
	for {
		b, err := nextFrame(in)
		if b == nil || err != nil {
			return err
		}
		const code, head = 4 + 8, 4 + 8 + 4 // positions after xid and zxid, and after the error code
		if len(b) < head {
			return errAnswer
		}
		switch xid := int32(binary.BigEndian.Uint32(b)); {
		case xid == xidAuth:
			c.authenticated = new(jute.ErrorCode(binary.BigEndian.Uint32(b[code:])))
		case xid == xidPing:
		case xid < 0:
			to.message(-1, b[head:])
		case xid != c.answered+1 || xid > c.last:
			return fmt.Errorf("the server answers request %d, and %d was next", xid, c.answered+1)
		default:
			place := c.sent[int(c.answered)%len(c.sent)]
			c.answered++
			to.message(place, b[code:])
			to.end(place, nil)
		}
	}
}

// check implements wire. The body begins with the error code.
func (c *zooKeeperWire) check(r *Request, body []byte) error {
	code, body := jute.ErrorCode(binary.BigEndian.Uint32(body)), body[4:]
	switch {
	case r.Lenient && (code == jute.CodeNodeExists || code == jute.CodeNoNode || code == jute.CodeNotEmpty):
		return nil
	case code != jute.CodeOK:
		return fmt.Errorf("%s: %s", r.Key, inWords(code))
	}
	n := 0
	if len(body) >= 4 {
		n = int(int32(binary.BigEndian.Uint32(body)))
	}
	switch r.Kind {
	case Create:
		return checkBytes(r, body, n, r.Key)
	case GetData:
		return checkBytes(r, body, n, r.Value)
	case CreateAll: // the first result has the type of the request, or that of an error
		if jute.OpCode(n) != jute.OpCreate {
			return fmt.Errorf("%s and others were not created", r.Batch[0].Key)
		}
	case Children:
		if n < r.Want {
			return fmt.Errorf("%s has %d children, want at least %d", r.Key, n, r.Want)
		}
	}
	return nil
}

// checkBytes returns an error unless the n bytes in an answer are the expected ones.
func checkBytes(r *Request, body []byte, n int, want []byte) error {
	if n < 0 || len(body) < 4+n {
		return errAnswer
	}
	if !bytes.Equal(body[4:4+n], want) {
		return fmt.Errorf("the answer for %s does not have what was written", r.Key)
	}
	return nil
}

// inWords returns a description of an error code.
func inWords(code jute.ErrorCode) string {
	switch code {
	case jute.CodeNoNode:
		return "there is no such znode"
	case jute.CodeNodeExists:
		return "the znode is there already"
	case jute.CodeNoAuth:
		return "the ACL does not let this user in"
	case jute.CodeQuotaExceeded:
		return "the quota is full"
	case jute.CodeUnimplemented:
		return "the server does not know such requests"
	}
	return fmt.Sprintf("ZooKeeper's error %d", code)
}

// childrenOf returns the paths of a znode's children. If the znode does not exist, there are none.
func (l *link) childrenOf(path string) ([]string, error) {
	body, err := l.ask(l, &Request{Kind: Children, Key: []byte(path), Lenient: true})
	if err != nil || jute.ErrorCode(binary.BigEndian.Uint32(body)) != jute.CodeOK {
		return nil, err
	}
	var r jute.Reader
	r.Reset(body[4:])
	var got jute.ChildrenResponse
	got.Decode(&r)
	for i := range got.Children {
		got.Children[i] = path + "/" + got.Children[i]
	}
	return got.Children, r.Err()
}
