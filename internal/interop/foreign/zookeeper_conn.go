package foreign

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

const (
	// zkDialTimeout is how long a server may take to accept a connection, and to open a session.
	zkDialTimeout = 3 * time.Second
	// zkSessionTimeout is how long a server keeps the session of a command that was killed. The server may choose
	// another time.
	zkSessionTimeout = 10 * time.Second
	// zkSilence is how long a server may send nothing while it has to answer.
	zkSilence = 15 * time.Second
	// zkAnswerBytesMax is the size of the largest answer. A list of ten million children fits.
	zkAnswerBytesMax = 512 << 20
)

// zkConn is a connection to a server of ZooKeeper, with a session of its own. It has no goroutine: one caller sends
// requests and reads the answers, which come in the same order.
type zkConn struct {
	server   Server
	socket   *patientSocket
	in       *bufio.Reader
	out      []byte // requests that are not sent yet
	lastXid  int32
	lastZxid int64 // the newest state that an answer has shown
	readOnly bool
	session  int64
	timeout  time.Duration // of the session
}

// zkSession says which session a client wants.
type zkSession struct {
	user     string // for access lists; may be empty
	timeout  time.Duration
	lastZxid int64 // The server must not be behind it.
}

// dialZooKeeper connects to a server and opens a session.
func dialZooKeeper(ctx context.Context, s Server, wanted zkSession) (*zkConn, error) {
	socket, err := dialServer(ctx, s)
	if err != nil {
		return nil, err
	}
	c := &zkConn{server: s, socket: &patientSocket{Conn: socket, silence: zkDialTimeout}, lastZxid: wanted.lastZxid}
	defer c.socket.endWith(ctx)()
	c.in = bufio.NewReaderSize(c.socket, 64<<10)
	if err := c.openSession(wanted); err != nil {
		socket.Close()
		return nil, err
	}
	c.socket.silence = zkSilence
	return c, nil
}

// dialServer connects to a server, without a word to it.
func dialServer(ctx context.Context, s Server) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, zkDialTimeout)
	defer cancel()
	if s.TLS != nil {
		return (&tls.Dialer{Config: s.TLS}).DialContext(ctx, s.Network, s.Address)
	}
	return new(net.Dialer).DialContext(ctx, s.Network, s.Address)
}

// errNoSession says that a server has opened no session. Why is to be found out by other means.
var errNoSession = errors.New("the server opens no session")

func (c *zkConn) openSession(wanted zkSession) error {
	hello := jute.ConnectRequest{
		LastZxidSeen: c.lastZxid, TimeoutMS: int32(wanted.timeout.Milliseconds()), Password: make([]byte, 16), HasReadOnly: true, ReadOnly: true,
	}
	c.out = jute.EndFrame(hello.Append(jute.BeginFrame(nil)), 0)
	if err := c.flush(); err != nil {
		return err
	}
	frame, err := jute.ReadFrame(c.in, zkAnswerBytesMax)
	if err != nil {
		return errNoSession
	}
	var r jute.Reader
	var got jute.ConnectResponse
	r.Reset(frame)
	if got.Decode(&r); r.Err() != nil || got.SessionID == 0 {
		return errNoSession
	}
	c.readOnly, c.session, c.timeout = got.ReadOnly, got.SessionID, time.Duration(got.TimeoutMS)*time.Millisecond
	if wanted.user == "" {
		return nil
	}
	login := jute.AuthPacket{Scheme: "digest", Auth: []byte(wanted.user)}
	c.append(jute.XidAuth, jute.OpAuth, login.Append(nil))
	answer, err := c.next()
	if err == nil && answer.Err != jute.CodeOK {
		err = errors.New("the server does not accept the user of --zookeeper-user")
	}
	return err
}

// append adds a request to those that flush sends.
func (c *zkConn) append(xid int32, op jute.OpCode, body []byte) {
	start := len(c.out)
	head := jute.RequestHeader{Xid: xid, Op: op}
	c.out = jute.EndFrame(append(head.Append(jute.BeginFrame(c.out)), body...), start)
}

// request adds an ordinary request to those that flush sends.
func (c *zkConn) request(op jute.OpCode, body []byte) {
	c.lastXid++
	c.append(c.lastXid, op, body)
}

// flush sends the requests.
func (c *zkConn) flush() error {
	if len(c.out) == 0 {
		return nil
	}
	_, err := c.socket.Write(c.out)
	c.out = c.out[:0]
	return err
}

// zkAnswer is an answer, or an event of a watch.
type zkAnswer struct {
	jute.ReplyHeader

	body []byte
}

// next sends the requests and returns the next answer.
func (c *zkConn) next() (a zkAnswer, err error) {
	if err = c.flush(); err != nil {
		return a, err
	}
	frame, err := jute.ReadFrame(c.in, zkAnswerBytesMax)
	if err != nil {
		return a, err
	}
	var r jute.Reader
	r.Reset(frame)
	if a.Decode(&r); r.Err() != nil {
		return a, errors.New("the server sends an answer that is none of ZooKeeper")
	}
	a.body = frame[len(frame)-r.Remaining():]
	c.lastZxid = max(c.lastZxid, a.Zxid)
	return a, nil
}

// hasNext reports whether next returns without waiting, because the answer has arrived.
func (c *zkConn) hasNext() bool {
	head, err := c.in.Peek(min(jute.FrameHeaderBytes, c.in.Buffered()))
	return err == nil && len(head) == jute.FrameHeaderBytes && c.in.Buffered()-len(head) >= int(binary.BigEndian.Uint32(head))
}

// await waits for the next message, and keeps the session alive meanwhile.
func (c *zkConn) await() error {
	defer func(silence time.Duration) { c.socket.silence = silence }(c.socket.silence)
	c.socket.silence = c.timeout / 3
	for asked := false; ; asked = true {
		_, err := c.in.Peek(1)
		if err == nil || asked || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		c.append(jute.XidPing, jute.OpPing, nil)
		if err := c.flush(); err != nil {
			return err
		}
	}
}

// zkGoodbye is how long a server may take to end a session.
const zkGoodbye = time.Second

// close ends the session and the connection.
func (c *zkConn) close() {
	defer c.socket.Close()
	c.out = c.out[:0]
	c.request(jute.OpCloseSession, nil)
	// Unread answers would reset the connection, and the server might not see that the session ends. Errors do not
	// matter: then the session ends by its timeout.
	_ = c.socket.Conn.SetDeadline(time.Now().Add(zkGoodbye))
	_, _ = c.socket.Conn.Write(c.out)
	_, _ = io.Copy(io.Discard, c.socket.Conn)
}

// patientSocket gives its peer a time for each read and each write, and not for all of them.
type patientSocket struct {
	net.Conn

	silence time.Duration

	mu    sync.Mutex // guards ended, and the deadline
	ended error
}

// endWith makes reads and writes fail when ctx ends, until stop is called.
func (s *patientSocket) endWith(ctx context.Context) (stop func()) {
	ended := make(chan struct{})
	unhook := context.AfterFunc(ctx, func() {
		defer close(ended)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended = context.Cause(ctx)
		_ = s.SetDeadline(time.Unix(1, 0)) // A closed socket fails by itself.
	})
	return func() {
		if !unhook() {
			<-ended
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended = nil
	}
}

// prepare sets the deadline for one read or write.
func (s *patientSocket) prepare() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended != nil {
		return s.ended
	}
	return s.SetDeadline(time.Now().Add(s.silence))
}

// Read implements io.Reader.
func (s *patientSocket) Read(b []byte) (int, error) {
	if err := s.prepare(); err != nil {
		return 0, err
	}
	return s.Conn.Read(b)
}

// Write implements io.Writer.
func (s *patientSocket) Write(b []byte) (int, error) {
	if err := s.prepare(); err != nil {
		return 0, err
	}
	return s.Conn.Write(b)
}
