package load

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"golang.org/x/net/http2"
)

const (
	frameHead   = 9
	messageHead = 5
	// frameMost is the maximum size of a frame from the server, unless the client allows more.
	frameMost = 16384
	// windowMost is how many bytes a server may send before the window is opened again. It is so large that flow
	// control never stops the server.
	windowMost = math.MaxInt32
	// windowStep is how many bytes are read before the window is opened again.
	windowStep = windowMost / 4
)

// grpcWire is the client's half of an HTTP/2 connection with gRPC calls.
type grpcWire struct {
	out          []byte // frames that have not been sent yet
	callHeaders  *callHeaders
	replyHeaders *replyHeaders
	next         uint32         // id of the next stream
	calls        map[uint32]int // stream to its place
	places       []answer
	read         int // bytes read since the window was opened

	// The server's settings and limits.
	hasSettings          bool
	streams              int64
	window, streamWindow int64
	frame                int
	waiting              []unsent
	// headersOf is the stream whose headers come in several frames.
	headersOf http2.FrameHeader
	headers   []byte
}

// answer is the part of a call's answer that has arrived.
type answer struct {
	part []byte // an incomplete message
	read int    // bytes read since the window of the stream was opened
	// stayOpen is the id of a stream on which each message gets one answer. It is 0 for calls with a single message.
	stayOpen uint32
}

// unsent is the rest of a request that is larger than what the server allows at the moment.
type unsent struct {
	stream uint32
	left   []byte
	window int64
}

// newGRPC begins an HTTP/2 connection for this many calls at a time, and waits for the server's settings.
func newGRPC(l *link, t *Target, places int) (*grpcWire, error) {
	scheme := "http"
	if t.TLS != nil {
		scheme = "https"
	}
	c := &grpcWire{
		callHeaders: newCallHeaders(scheme, t.Address), replyHeaders: newReplyHeaders(), next: 1, calls: map[uint32]int{}, places: make([]answer, places),
		streams: math.MaxInt64, window: 65535, streamWindow: 65535, frame: frameMost,
	}
	c.out = addFrame(append(c.out, http2.ClientPreface...), http2.FrameSettings, 0, 0, 12)
	for _, s := range []http2.Setting{{ID: http2.SettingEnablePush}, {ID: http2.SettingInitialWindowSize, Val: windowMost}} {
		c.out = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(c.out, uint16(s.ID)), s.Val)
	}
	c.openWindow(0, windowMost-65535)
	for !c.hasSettings {
		err := l.flush(c)
		if err == nil {
			err = l.in.fill(l.socket)
		}
		if err == nil {
			err = c.take(&l.in, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	if int64(places) > c.streams {
		return nil, fmt.Errorf("the server takes %d calls at a time on a connection, and not %d: use more connections", c.streams, places)
	}
	return c, nil
}

// addFrame appends the header of a frame to b.
func addFrame(b []byte, kind http2.FrameType, flags http2.Flags, stream uint32, bytes int) []byte {
	return binary.BigEndian.AppendUint32(append(b, byte(bytes>>16), byte(bytes>>8), byte(bytes), byte(kind), byte(flags)), stream)
}

func (c *grpcWire) openWindow(stream uint32, bytes int) {
	c.out = binary.BigEndian.AppendUint32(addFrame(c.out, http2.FrameWindowUpdate, 0, stream, 4), uint32(bytes))
}

// open sends the headers of a call.
func (c *grpcWire) open(place int, method string) (stream uint32) {
	stream = c.next
	c.next += 2
	c.calls[stream] = place
	block := c.callHeaders.block(method)
	c.out = append(addFrame(c.out, http2.FrameHeaders, http2.FlagHeadersEndHeaders, stream, len(block)), block...)
	return stream
}

// sendOnStream sends a message on the stream of a place. Each message gets one answer. add appends the message.
func (c *grpcWire) sendOnStream(place int, method string, r *Request, add func([]byte, *Request) []byte) {
	a := &c.places[place]
	if a.stayOpen == 0 {
		a.stayOpen = c.open(place, method)
	}
	start := len(c.out)
	c.out = add(append(c.out, make([]byte, frameHead+messageHead)...), r)
	size := len(c.out) - start - frameHead
	binary.BigEndian.PutUint32(c.out[start+frameHead+1:], uint32(size-messageHead))
	addFrame(c.out[:start], http2.FrameData, 0, a.stayOpen, size)
	c.window -= int64(size) // these messages are so small that servers open their windows in time
}

// call makes a call with one message. add appends the message.
func (c *grpcWire) call(place int, method string, r *Request, add func([]byte, *Request) []byte) {
	stream := c.open(place, method)
	start := len(c.out)
	c.out = add(append(c.out, make([]byte, frameHead+messageHead)...), r)
	size := len(c.out) - start - frameHead
	binary.BigEndian.PutUint32(c.out[start+frameHead+1:], uint32(size-messageHead))
	if size <= c.frame && int64(size) <= min(c.window, c.streamWindow) && len(c.waiting) == 0 {
		addFrame(c.out[:start], http2.FrameData, http2.FlagDataEndStream, stream, size)
		c.window -= int64(size)
		return
	}
	c.waiting = append(c.waiting, unsent{stream, append([]byte(nil), c.out[start+frameHead:]...), c.streamWindow})
	c.out = c.out[:start]
	c.sendWaiting()
}

// sendWaiting sends as much of the large requests as the server allows, one request after the other.
func (c *grpcWire) sendWaiting() {
	for len(c.waiting) > 0 {
		w := &c.waiting[0]
		n := int(min(int64(len(w.left)), int64(c.frame), c.window, w.window))
		if n <= 0 {
			return
		}
		flags := http2.Flags(0)
		if n == len(w.left) {
			flags = http2.FlagDataEndStream
		}
		c.out = append(addFrame(c.out, http2.FrameData, flags, w.stream, n), w.left[:n]...)
		w.left, w.window, c.window = w.left[n:], w.window-int64(n), c.window-int64(n)
		if len(w.left) == 0 {
			c.waiting = c.waiting[1:]
		}
	}
}

// output implements wire.
func (c *grpcWire) output() []byte {
	b := c.out
	c.out = c.out[:0]
	return b
}

// idle implements wire.
func (c *grpcWire) idle() {}

// take implements wire.
func (c *grpcWire) take(in *inbox, to answerHandler) error {
	for {
		b := in.left()
		if len(b) < frameHead {
			return nil
		}
		f := http2.FrameHeader{
			Length:   uint32(b[0])<<16 | uint32(b[1])<<8 | uint32(b[2]),
			Type:     http2.FrameType(b[3]),
			Flags:    http2.Flags(b[4]),
			StreamID: binary.BigEndian.Uint32(b[5:]) &^ (1 << 31),
		}
		if f.Length > frameMost {
			return errors.New("what listens there does not speak HTTP/2")
		}
		if len(b) < frameHead+int(f.Length) {
			return nil
		}
		if err := c.takeFrame(f, b[frameHead:frameHead+f.Length], to); err != nil {
			return err
		}
		in.use(frameHead + int(f.Length))
	}
}

func (c *grpcWire) takeFrame(f http2.FrameHeader, b []byte, to answerHandler) error {
	switch f.Type {
	case http2.FrameData:
		return c.takeData(f, b, to)
	case http2.FrameHeaders, http2.FrameContinuation:
		return c.takeHeaders(f, b, to)
	case http2.FrameRSTStream:
		if len(b) == 4 {
			c.end(f.StreamID, fmt.Errorf("the server has ended the call: %v", http2.ErrCode(binary.BigEndian.Uint32(b))), to)
		}
	case http2.FrameSettings:
		c.takeSettings(f, b)
	case http2.FramePing:
		if !f.Flags.Has(http2.FlagPingAck) {
			c.out = append(addFrame(c.out, http2.FramePing, http2.FlagPingAck, 0, len(b)), b...)
		}
	case http2.FrameGoAway:
		if len(b) >= 8 {
			return fmt.Errorf("the server ends the connection: %v %s", http2.ErrCode(binary.BigEndian.Uint32(b[4:])), b[8:])
		}
	case http2.FrameWindowUpdate:
		if len(b) == 4 {
			c.takeWindow(f.StreamID, int64(binary.BigEndian.Uint32(b)))
		}
	}
	return nil
}

// takeSettings stores the server's settings and confirms them.
func (c *grpcWire) takeSettings(f http2.FrameHeader, b []byte) {
	if f.Flags.Has(http2.FlagSettingsAck) {
		return
	}
	for ; len(b) >= 6; b = b[6:] {
		switch value := binary.BigEndian.Uint32(b[2:]); http2.SettingID(binary.BigEndian.Uint16(b)) {
		case http2.SettingHeaderTableSize:
			c.callHeaders.limitTable(value)
		case http2.SettingMaxConcurrentStreams:
			c.streams = int64(value)
		case http2.SettingMaxFrameSize:
			c.frame = int(value)
		case http2.SettingInitialWindowSize:
			for i := range c.waiting {
				c.waiting[i].window += int64(value) - c.streamWindow
			}
			c.streamWindow = int64(value)
		}
	}
	c.hasSettings = true
	c.out = addFrame(c.out, http2.FrameSettings, http2.FlagSettingsAck, 0, 0)
	c.sendWaiting()
}

func (c *grpcWire) takeWindow(stream uint32, bytes int64) {
	if stream == 0 {
		c.window += bytes
	}
	for i := range c.waiting {
		if c.waiting[i].stream == stream {
			c.waiting[i].window += bytes
		}
	}
	c.sendWaiting()
}

// unpadded returns the payload of a frame, without padding and priority.
func unpadded(f http2.FrameHeader, b []byte) ([]byte, error) {
	if f.Flags.Has(http2.FlagDataPadded) {
		if len(b) == 0 || int(b[0]) >= len(b) {
			return nil, errors.New("a frame from the server has more padding than bytes")
		}
		b = b[1 : len(b)-int(b[0])]
	}
	if f.Type == http2.FrameHeaders && f.Flags.Has(http2.FlagHeadersPriority) && len(b) >= 5 {
		b = b[5:]
	}
	return b, nil
}

// takeData passes on all complete messages.
func (c *grpcWire) takeData(f http2.FrameHeader, b []byte, to answerHandler) error {
	if c.read += len(b); c.read > windowStep {
		c.openWindow(0, c.read)
		c.read = 0
	}
	place, known := c.calls[f.StreamID]
	if !known {
		return nil
	}
	a := &c.places[place]
	if a.read += len(b); a.read > windowStep {
		c.openWindow(f.StreamID, a.read)
		a.read = 0
	}
	b, err := unpadded(f, b)
	if err != nil {
		return err
	}
	whole := b
	if len(a.part) > 0 {
		a.part = append(a.part, b...)
		whole = a.part
	}
	rest := whole
	for len(rest) >= messageHead {
		if rest[0] != 0 {
			return errors.New("the server packs its answers, which nobody has asked for")
		}
		end := messageHead + int(binary.BigEndian.Uint32(rest[1:]))
		if len(rest) < end {
			break
		}
		to.message(place, rest[messageHead:end])
		rest = rest[end:]
		if a.stayOpen != 0 {
			to.end(place, nil)
		}
	}
	if len(a.part) == 0 || len(rest) < len(whole) {
		a.part = append(a.part[:0], rest...)
	}
	return nil
}

// takeHeaders reads the headers or trailers of an answer.
func (c *grpcWire) takeHeaders(f http2.FrameHeader, b []byte, to answerHandler) error {
	if f.Type == http2.FrameHeaders {
		var err error
		if b, err = unpadded(f, b); err != nil {
			return err
		}
		c.headersOf = f
	}
	if f.Type == http2.FrameContinuation || !f.Flags.Has(http2.FlagHeadersEndHeaders) {
		c.headers = append(c.headers, b...)
		b = c.headers
	}
	if !f.Flags.Has(http2.FlagHeadersEndHeaders) {
		return nil
	}
	c.headers = c.headers[:0]
	callErr, err := c.replyHeaders.read(b)
	if err == nil && (callErr != nil || c.headersOf.Flags.Has(http2.FlagHeadersEndStream)) {
		c.end(f.StreamID, callErr, to)
	}
	return err
}

// end ends a call.
func (c *grpcWire) end(stream uint32, err error, to answerHandler) {
	place, known := c.calls[stream]
	if !known {
		return
	}
	delete(c.calls, stream)
	c.places[place] = answer{part: c.places[place].part[:0]}
	c.forget(stream)
	to.end(place, err)
}

// forget cancels the rest of a request that was answered before it was sent completely, for example because it is too
// large. Otherwise the other requests would wait behind it.
func (c *grpcWire) forget(stream uint32) {
	at := slices.IndexFunc(c.waiting, func(w unsent) bool { return w.stream == stream })
	if at < 0 {
		return
	}
	c.waiting = slices.Delete(c.waiting, at, at+1)
	c.out = binary.BigEndian.AppendUint32(addFrame(c.out, http2.FrameRSTStream, 0, stream, 4), uint32(http2.ErrCodeCancel))
	c.sendWaiting()
}
