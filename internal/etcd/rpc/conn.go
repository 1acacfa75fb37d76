package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/peer"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// Limits of a connection.
const (
	// windowBytes is how much a client may send on a stream before it gets a window update: HTTP/2's default.
	windowBytes = 1<<16 - 1
	// connWindowBytes is the same for all streams of a connection together. The server takes bytes as soon as they
	// arrive, so this only decides how often the client gets a window update.
	connWindowBytes = 1 << 20
	// frameBytesMax is the size of the largest frame, in both directions: HTTP/2's default.
	frameBytesMax = 1 << 14
	// paddingMax is how much padding a frame may have. Padding counts in the windows, so a client that pads its frames
	// needs more.
	paddingMax = 256
	// readBytes is how much is read from the socket at a time, except for larger frames.
	readBytes = 8 << 10
	// outBytes is how much may be ready for the socket before messages wait in their streams. outBytesMax is how much
	// may be ready before the reader waits, because even small answers and acknowledgements take memory.
	outBytes    = 64 << 10
	outBytesMax = 256 << 10
	// lingerTime is how long a client has to read the reason after the server has ended its connection.
	lingerTime = time.Second
)

// conn is one client's HTTP/2 connection, with two goroutines. The reader takes frames and starts calls. The writer
// sends everything that is ready in one write.
type conn struct {
	server *Server
	// socket is the accepted connection. raw is the one that the credentials made of it, for the reader and the writer.
	socket, raw net.Conn
	// calls counts the running handlers.
	calls sync.WaitGroup

	// Only the reader uses these.
	in     *bufio.Reader
	framer *http2.Framer
	heads  headReader
	pings  pingGuard
	// complete is a direct call whose whole message has arrived. It starts after its frame was handled. nil if there is
	// none.
	complete *stream

	// lastRead is when something was last read, as Server.now counts time.
	lastRead atomic.Int64
	// wake tells the writer that there is something to do. resume tells the reader that output was written or a handler
	// has returned. Each holds one token.
	wake, resume chan struct{}

	mu      sync.Mutex
	streams map[uint32]*stream
	lastID  uint32 // of the client's streams
	running int    // workers
	due     int64  // the earliest time at which a direct call is due; 0 if none is
	// out is what the writer sends next. ready has the streams with more to send that found out full. stalled has those
	// that wait for the window of the connection. Streams that wait for their own window are in neither.
	out            []byte
	ready, stalled []*stream
	replies        headWriter
	budgets        [2]sendBudget // for answers to calls, and for messages of streams
	memory         connMemory
	// progressed says that the client has taken something since the last check. progressedAt is the time of the last
	// check that found progress.
	progressed   bool
	progressedAt int64
	// window is what may be sent on all streams together. streamWindow is the first window of a new stream.
	window, streamWindow int64
	received             uint32 // bytes that the next window update gives back to the client
	sentSincePing        bool   // headers or data were sent since the client's last ping
	bandwidth            bandwidthProbe
	state                connState
	pinged               time.Time // when the unanswered keep-alive ping was sent; zero if there is none
}

// connState says how far a connection has shut down.
type connState int

const (
	connOpen       connState = iota
	connGoAwaySent           // the client was told to open no streams, and may not know it yet
	connDraining             // new streams are ignored
	connEnding               // the rest of the output is sent, then the connection ends
	connFlushed              // everything was sent; the client should close
	connClosed               // nothing is read or written any more
)

func newConn(s *Server, raw net.Conn) *conn {
	c := &conn{
		server: s, socket: raw, raw: raw, wake: make(chan struct{}, 1), resume: make(chan struct{}, 1),
		streams: make(map[uint32]*stream), window: windowBytes, streamWindow: windowBytes,
	}
	c.lastRead.Store(s.now())
	c.openMemory(s.opts.Memory)
	return c
}

// serve serves the connection until it has ended, with all its calls.
func (c *conn) serve() {
	defer func() { c.raw.Close() }()
	err := c.open()
	if err == nil {
		var writing sync.WaitGroup
		writing.Go(c.runWriter)
		err = c.read()
		c.end(err)
		writing.Wait()
	}
	c.server.opts.Logger.Debug("a connection has ended", "remote", c.raw.RemoteAddr().String(), "reason", err)
	c.calls.Wait()
}

// open does the handshake, up to the client's preface.
func (c *conn) open() error {
	o := &c.server.opts
	if err := c.raw.SetDeadline(time.Now().Add(o.HandshakeTimeout)); err != nil {
		return err
	}
	raw, info, err := o.Credentials.ServerHandshake(c.raw)
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	c.raw, c.pings.unlimited = raw, usesTLS(info)
	c.heads = newHeadReader(c.server, peer.NewContext(context.Background(), &peer.Peer{
		Addr: raw.RemoteAddr(), LocalAddr: raw.LocalAddr(), AuthInfo: info,
	}))
	if c.heads.web = context.Background(); c.server.web != nil && c.server.web.settings.ConnContext != nil {
		c.heads.web = c.server.web.settings.ConnContext(c.heads.web, c.socket)
	}
	c.replies = newHeadWriter()
	c.in = bufio.NewReaderSize(timedReader{c}, readBytes)
	c.framer = http2.NewFramer(io.Discard, c.in)
	c.framer.SetReuseFrames()
	c.framer.SetMaxReadFrameSize(frameBytesMax)
	var preface [len(http2.ClientPreface)]byte
	if _, err := io.ReadFull(c.in, preface[:]); err != nil {
		return fmt.Errorf("read the preface: %w", err)
	}
	if string(preface[:]) != http2.ClientPreface {
		return errors.New("the client does not speak HTTP/2")
	}
	c.mu.Lock()
	goAway := c.out // a GOAWAY, if the server has stopped meanwhile
	c.out = appendSettings(nil, http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: o.StreamsMax},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: o.HeaderBytesMax})
	c.out = append(appendWindowUpdate(c.out, 0, connWindowBytes-windowBytes), goAway...)
	c.mu.Unlock()
	wait.Signal(c.wake)
	return nil
}

// timedReader reads from the socket and stores the time of each read.
type timedReader struct{ *conn }

// Read implements io.Reader.
func (h timedReader) Read(b []byte) (int, error) {
	n, err := h.raw.Read(b)
	if n > 0 {
		h.lastRead.Store(h.server.now())
	}
	return n, err
}

// read handles frames until the connection ends, and returns the reason.
func (c *conn) read() error {
	first, err := c.framer.ReadFrame()
	if err != nil {
		return err
	}
	settings, ok := first.(*http2.SettingsFrame)
	if !ok || settings.IsAck() {
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	if err := c.raw.SetDeadline(time.Time{}); err != nil {
		return err
	}
	for frame := first; err == nil; {
		err = c.resetBroken(c.take(frame))
		if st := c.complete; st != nil {
			c.complete = nil
			c.beginDirect(st)
		}
		if err == nil {
			err = c.awaitWriter()
		}
		if err == nil {
			frame, err = c.framer.ReadFrame() // nil with an error
			err = c.resetBroken(err)
		}
	}
	return err
}

// resetBroken resets the stream that an error is about. It returns errors that concern the whole connection.
func (c *conn) resetBroken(err error) error {
	if err == nil {
		return nil // the usual case, which must cost nothing
	}
	var broken http2.StreamError
	if errors.As(err, &broken) {
		c.reset(broken.StreamID, broken.Code)
		return nil
	}
	return err
}

// take handles a frame.
func (c *conn) take(frame http2.Frame) error {
	switch f := frame.(type) {
	case *http2.HeadersFrame:
		return c.takeHeaders(f)
	case *http2.ContinuationFrame:
		return c.takeContinuation(f)
	case *http2.DataFrame:
		return c.takeData(f)
	case *http2.WindowUpdateFrame:
		return c.takeWindow(f)
	case *http2.SettingsFrame:
		return c.takeSettings(f)
	case *http2.PingFrame:
		return c.takePing(f)
	case *http2.RSTStreamFrame:
		c.takeReset(f)
	case *http2.PushPromiseFrame:
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return nil // PRIORITY and unknown frames are ignored. A client that sends GOAWAY opens no more streams.
}

// takeData handles a part of a message.
func (c *conn) takeData(f *http2.DataFrame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received += f.Length
	if c.received >= connWindowBytes/4 {
		c.out = appendWindowUpdate(c.out, 0, c.received)
		c.received = 0
		wait.Signal(c.wake)
	}
	st := c.streams[f.StreamID]
	if st == nil || st.closedByClient {
		if f.StreamID > c.lastID {
			return http2.ConnectionError(http2.ErrCodeProtocol)
		}
		if st != nil {
			return http2.StreamError{StreamID: f.StreamID, Code: http2.ErrCodeStreamClosed}
		}
		return nil // it was on its way when the call ended
	}
	return st.takeLocked(f)
}

// takeWindow handles a window update: more may be sent.
func (c *conn) takeWindow(f *http2.WindowUpdateFrame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.StreamID == 0 {
		if c.window += int64(f.Increment); c.window > windowMax {
			return http2.ConnectionError(http2.ErrCodeFlowControl)
		}
		if len(c.stalled) > 0 {
			c.ready = append(c.ready, c.stalled...)
			c.stalled = nil
			wait.Signal(c.wake)
		}
		return nil
	}
	st := c.streams[f.StreamID]
	if st == nil {
		if f.StreamID > c.lastID {
			return http2.ConnectionError(http2.ErrCodeProtocol)
		}
		return nil
	}
	if st.window += int64(f.Increment); st.window > windowMax {
		return http2.StreamError{StreamID: f.StreamID, Code: http2.ErrCodeFlowControl}
	}
	st.sendLocked()
	return nil
}

// windowMax is the largest a window may become.
const windowMax = 1<<31 - 1

// takeSettings applies the client's settings, and acknowledges them. If a setting is there twice, the last one counts
// (RFC 9113, 6.5.3).
func (c *conn) takeSettings(f *http2.SettingsFrame) error {
	if f.IsAck() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err := f.ForeachSetting(func(s http2.Setting) error {
		if err := s.Valid(); err != nil {
			return err
		}
		switch s.ID {
		case http2.SettingHeaderTableSize:
			c.replies.limitTable(s.Val)
		case http2.SettingMaxHeaderListSize:
			c.replies.limitList(s.Val)
		case http2.SettingInitialWindowSize:
			return c.moveWindowsLocked(int64(s.Val))
		}
		return nil // the server never sends frames above the size that every client must take
	})
	if err != nil {
		return err
	}
	c.out = appendFrame(c.out, http2.FrameSettings, http2.FlagSettingsAck, 0, 0)
	wait.Signal(c.wake)
	return nil
}

// moveWindowsLocked changes the first window of streams. The windows of open streams move by the same amount, and may
// become negative (RFC 9113, 6.9.2).
func (c *conn) moveWindowsLocked(to int64) error {
	by := to - c.streamWindow
	c.streamWindow = to
	for _, st := range c.streams { // in any order
		if st.window += by; st.window > windowMax {
			return http2.ConnectionError(http2.ErrCodeFlowControl)
		}
		st.sendLocked()
	}
	return nil
}

// takeReset ends a call that the client has cancelled.
func (c *conn) takeReset(f *http2.RSTStreamFrame) {
	c.mu.Lock()
	st := c.streams[f.StreamID]
	if st != nil {
		st.closeLocked()
	}
	c.mu.Unlock()
	if st != nil {
		st.cancelContext()
	}
}

// reset ends a stream with an HTTP/2 error. The stream may not exist: it was refused, or its first frame was wrong.
func (c *conn) reset(id uint32, code http2.ErrCode) {
	c.mu.Lock()
	st := c.streams[id]
	if st != nil {
		st.closeLocked()
	}
	c.lastID = max(c.lastID, id)
	c.out = appendReset(c.out, id, code)
	c.mu.Unlock()
	wait.Signal(c.wake)
	if st != nil {
		st.cancelContext()
	}
}

// awaitWriter waits until the socket has taken most of the output. Bytes that wait for a stream's window do not count.
func (c *conn) awaitWriter() error {
	for {
		c.mu.Lock()
		full, ended := len(c.out) > outBytesMax, c.state >= connFlushed
		c.mu.Unlock()
		if ended {
			return net.ErrClosed
		}
		if !full {
			return nil
		}
		<-c.resume
	}
}

// drain tells the client to open no more streams. The first GOAWAY names no last stream, so calls that are on their way
// are still served. A ping follows it. Once the client has answered that, no more streams can be on their way.
func (c *conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connOpen {
		return
	}
	c.state = connGoAwaySent
	c.out = appendGoAway(c.out, windowMax, http2.ErrCodeNo, "")
	c.out = appendPing(c.out, 0, drainPing)
	wait.Signal(c.wake)
}

// drainedLocked ends a draining connection after its last stream.
func (c *conn) drainedLocked() {
	if c.state == connDraining && len(c.streams) == 0 {
		c.state = connEnding
		wait.Signal(c.wake)
	}
}

// end ends all calls. If the client broke a rule, it gets a GOAWAY with the reason.
func (c *conn) end(why error) {
	c.mu.Lock()
	var code http2.ConnectionError
	switch {
	case errors.As(why, &code):
		c.out = appendGoAway(c.out, c.lastID, http2.ErrCode(code), "")
		c.state = max(c.state, connEnding)
	case errors.Is(why, http2.ErrFrameTooLarge):
		c.out = appendGoAway(c.out, c.lastID, http2.ErrCodeFrameSize, "")
		c.state = max(c.state, connEnding)
	case errors.As(why, new(*goAwayError)):
		c.out = appendGoAway(c.out, c.lastID, http2.ErrCodeEnhanceYourCalm, why.Error())
		c.state = max(c.state, connEnding)
	case c.state < connEnding:
		c.state = connClosed
	}
	linger := c.state == connEnding || c.state == connFlushed
	var open []*stream
	for _, st := range c.streams { // in any order
		st.closeLocked()
		open = append(open, st)
	}
	c.mu.Unlock()
	for _, st := range open {
		st.cancelContext()
	}
	if !linger {
		c.raw.Close()
		wait.Signal(c.wake)
		return
	}
	// Closing a socket with unread bytes sends a reset, which can overtake the last written bytes.
	if c.raw.SetDeadline(time.Now().Add(lingerTime)) == nil {
		wait.Signal(c.wake)
		_, _ = io.Copy(io.Discard, c.raw)
	}
	c.raw.Close()
	wait.Signal(c.wake)
}

// goAwayError ends a connection with ENHANCE_YOUR_CALM and a text.
type goAwayError struct{ text string }

// Error implements error.
func (s *goAwayError) Error() string { return s.text }
