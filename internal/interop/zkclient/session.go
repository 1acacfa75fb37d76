package zkclient

import (
	"errors"
	"fmt"
	"io"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// ErrRefused says that a server has answered a request with an error, for example because it requires SASL.
var ErrRefused = errors.New("the server refuses the request")

// CloseSession resumes a session on a new connection, and closes it. found is false if the server does not have it.
// If the server has reached zxidLimit, it is not the expected one: then the session stays, and the result is an error.
func CloseSession(conn io.ReadWriter, resume *jute.ConnectRequest, zxidLimit int64) (found bool, err error) {
	var session jute.ConnectResponse
	if err := exchange(conn, resume.Append(nil), session.Decode); err != nil || session.TimeoutMS <= 0 {
		return false, err
	}
	zxid, err := call(conn, jute.RequestHeader{Xid: jute.XidPing, Op: jute.OpPing})
	if err != nil {
		return true, err
	}
	if zxid >= zxidLimit {
		return true, fmt.Errorf("the server has the zxid %#x, which is too high", zxid)
	}
	_, err = call(conn, jute.RequestHeader{Xid: 1, Op: jute.OpCloseSession})
	return true, err
}

// call sends a request without a body, and returns the zxid of the reply.
func call(conn io.ReadWriter, request jute.RequestHeader) (zxid int64, err error) {
	var reply jute.ReplyHeader
	if err := exchange(conn, request.Append(nil), reply.Decode); err != nil {
		return 0, err
	}
	if reply.Xid != request.Xid || reply.Err != jute.CodeOK {
		return 0, fmt.Errorf("%w %d with the error %d", ErrRefused, request.Op, reply.Err)
	}
	return reply.Zxid, nil
}

// replyMax limits the replies that exchange reads, in bytes.
const replyMax = 1 << 10

// exchange writes one frame, and decodes the next one.
func exchange(conn io.ReadWriter, request []byte, decode func(*jute.Reader)) error {
	if _, err := conn.Write(jute.AppendBytes(nil, request)); err != nil {
		return err
	}
	reply, err := jute.ReadFrame(conn, replyMax)
	if err != nil {
		return err
	}
	var r jute.Reader
	r.Reset(reply)
	decode(&r)
	return r.Err()
}
