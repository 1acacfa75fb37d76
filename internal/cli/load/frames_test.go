package load

import (
	"bytes"
	"io"
	"net"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// TestFrames uses a server with unusual behaviour: it pads frames, splits messages and headers, has no table of
// headers, and sends pings.
func TestFrames(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ended := make(chan error, 1)
	go func() {
		there, err := listener.Accept()
		if err == nil {
			err = oddServer(there)
		}
		ended <- err
	}()
	here, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	l := &link{socket: here}
	w, err := newEtcd(l, &Target{Address: "odd"}, 1)
	for range 3 {
		if err == nil {
			_, err = l.ask(w, &Request{Kind: Get, Key: []byte("key"), Value: bytes.Repeat([]byte("v"), 300)})
		}
	}
	if err != nil {
		t.Error(err)
	}
	here.Close()
	if err := <-ended; err != nil {
		t.Error("the server: ", err)
	}
}

// oddServer answers gets until the client has closed the connection.
func oddServer(socket net.Conn) error {
	defer socket.Close()
	if _, err := io.ReadFull(socket, make([]byte, len(http2.ClientPreface))); err != nil {
		return err
	}
	f := http2.NewFramer(socket, socket)
	headers := hpack.NewDecoder(0, nil) // this decoder fails if the client uses a table anyway
	if err := f.WriteSettings(http2.Setting{ID: http2.SettingHeaderTableSize}, http2.Setting{ID: http2.SettingMaxFrameSize, Val: 20_000}); err != nil {
		return err
	}
	for pinged := uint32(0); ; {
		frame, err := f.ReadFrame()
		if err != nil {
			return nil // the client has closed it
		}
		switch frame := frame.(type) {
		case *http2.HeadersFrame:
			if _, err := headers.DecodeFull(frame.HeaderBlockFragment()); err != nil {
				return err
			}
		case *http2.DataFrame:
			pinged = frame.StreamID
			if err := f.WritePing(false, [8]byte{1}); err != nil {
				return err
			}
		case *http2.PingFrame:
			if err := answerOddly(f, pinged); err != nil {
				return err
			}
		}
	}
}

// answerOddly answers a get of "key".
func answerOddly(f *http2.Framer, stream uint32) error {
	var block bytes.Buffer
	e := hpack.NewEncoder(&block)
	fields := func(all ...string) []byte {
		block.Reset()
		for i := 0; i < len(all); i += 2 {
			_ = e.WriteField(hpack.HeaderField{Name: all[i], Value: all[i+1], Sensitive: true}) // into memory
		}
		return bytes.Clone(block.Bytes())
	}
	head := fields(":status", "200", "content-type", "application/grpc")
	err := f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: head[:3], PadLength: 9, Priority: http2.PriorityParam{Weight: 7}})
	if err == nil {
		err = f.WriteContinuation(stream, true, head[3:])
	}
	kv := addBytes(addBytes(nil, 1, []byte("key")), 5, bytes.Repeat([]byte("v"), 300))
	message := addBytes(addBytes(nil, 1, []byte{0x18, 1}), 2, kv)
	whole := append([]byte{0, 0, 0, byte(len(message) >> 8), byte(len(message))}, message...)
	for i, part := range [][]byte{whole[:2], whole[2:100], nil, whole[100:]} {
		if err == nil {
			err = f.WriteDataPadded(stream, false, part, make([]byte, 50*i))
		}
	}
	if err != nil {
		return err
	}
	return f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: fields("grpc-status", "0"), EndHeaders: true, EndStream: true})
}
