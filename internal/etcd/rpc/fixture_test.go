package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"strconv"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

func TestMain(m *testing.M) {
	effort.Parallel(16)
	goleak.VerifyTestMain(m)
}

// echo is a service with all kinds of calls. Its messages are bytes.
type echo struct {
	// began gets a value at each call of Wait, and over one at the end of each context there.
	began, over chan error
	// left has the contexts of calls of Leave.
	left chan context.Context
}

func bytesOf(b []byte) *wrapperspb.BytesValue { return &wrapperspb.BytesValue{Value: b} }

// same returns its message, with the metadata that the request names.
func (e *echo) same(ctx context.Context, in *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	if give := md.Get("give"); len(give) > 0 {
		back := metadata.Pairs("given", give[0], "given-bin", md.Get("give-bin")[0])
		if err := errors.Join(grpc.SetHeader(ctx, back), grpc.SetTrailer(ctx, back)); err != nil {
			return nil, err
		}
	}
	if fail := md.Get("fail-bin"); len(fail) > 0 {
		why, err := status.New(codes.Aborted, fail[0]).WithDetails(bytesOf([]byte("detail")))
		if err != nil {
			return nil, err
		}
		return nil, why.Err()
	}
	return in, nil
}

// wait waits until its context ends.
func (e *echo) wait(ctx context.Context, _ *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	e.began <- nil
	<-ctx.Done()
	e.over <- ctx.Err()
	return nil, ctx.Err()
}

// leave answers at once, and passes its context to the test.
func (e *echo) leave(ctx context.Context, in *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	e.left <- ctx
	return in, nil
}

// down sends as many messages of 1000 bytes as the request says.
func (e *echo) down(s grpc.ServerStream) error {
	var in wrapperspb.BytesValue
	if err := s.RecvMsg(&in); err != nil {
		return err
	}
	n, err := strconv.Atoi(string(in.Value))
	if err != nil {
		return err
	}
	for i := range n {
		if err := s.SendMsg(bytesOf(bytes.Repeat([]byte{byte(i)}, 1000))); err != nil {
			return err
		}
	}
	return nil
}

// up returns the total size of its messages.
func (e *echo) up(s grpc.ServerStream) error {
	for size := 0; ; {
		var in wrapperspb.BytesValue
		err := s.RecvMsg(&in)
		if errors.Is(err, io.EOF) {
			return s.SendMsg(bytesOf([]byte(strconv.Itoa(size))))
		}
		if err != nil {
			return err
		}
		size += len(in.Value)
	}
}

// both returns each message.
func (e *echo) both(s grpc.ServerStream) error {
	for {
		var in wrapperspb.BytesValue
		err := s.RecvMsg(&in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = s.SendMsg(&in)
		}
		if err != nil {
			return err
		}
	}
}

// unary makes a method as generated code does.
func unary(name string, call func(*echo, context.Context, *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error)) grpc.MethodDesc {
	return grpc.MethodDesc{MethodName: name, Handler: func(srv any, ctx context.Context, dec func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		in := new(wrapperspb.BytesValue)
		if err := dec(in); err != nil {
			return nil, err
		}
		return call(srv.(*echo), ctx, in)
	}}
}

func streaming(name string, up, down bool, call func(*echo, grpc.ServerStream) error) grpc.StreamDesc {
	return grpc.StreamDesc{StreamName: name, ClientStreams: up, ServerStreams: down, Handler: func(srv any, s grpc.ServerStream) error {
		return call(srv.(*echo), s)
	}}
}

var echoService = grpc.ServiceDesc{
	ServiceName: "Echo", HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{unary("Same", (*echo).same), unary("Wait", (*echo).wait), unary("Leave", (*echo).leave)},
	Streams: []grpc.StreamDesc{
		streaming("Down", false, true, (*echo).down), streaming("Up", true, false, (*echo).up), streaming("Both", true, true, (*echo).both),
	},
}

// noted is a listener that notes all connections of its server.
type noted struct {
	net.Listener
	server *Server
	conns  map[*conn]struct{}
}

// Accept implements net.Listener. The server has added the last connection by now.
func (n *noted) Accept() (net.Conn, error) {
	n.server.mu.Lock()
	maps.Copy(n.conns, n.server.conns)
	n.server.mu.Unlock()
	return n.Listener.Accept()
}

// checkFree checks that a connection has given everything back at its end.
func checkFree(t testing.TB, c *conn) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	left := map[string]int64{
		"streams": int64(len(c.streams)), "workers": int64(c.running), "memory for small answers": c.memory.small.Used(),
		"memory for headers": c.memory.headers.Used(), "memory for calls": c.memory.streams.Used(),
	}
	for i, name := range []string{"answers", "messages"} {
		r := &c.budgets[i]
		left["held for "+name], left["counted for "+name], left["waiting "+name] = int64(r.held), r.account.Used(), int64(len(r.waiting))
	}
	maps.DeleteFunc(left, func(_ string, n int64) bool { return n == 0 })
	if len(left) > 0 {
		t.Errorf("a connection has ended, and these are not 0: %v", left)
	}
}

// fixture is a running server with its service.
type fixture struct {
	*Server
	echo    *echo
	address string
}

// protoCodec is for protocol buffers.
type protoCodec struct{}

func (protoCodec) Size(m any) int { return proto.Size(m.(proto.Message)) }
func (protoCodec) Encode(m any) ([][]byte, error) {
	b, err := proto.Marshal(m.(proto.Message))
	return [][]byte{b}, err
}
func (protoCodec) Decode(b []byte, into any) error { return proto.Unmarshal(b, into.(proto.Message)) }

// start starts a server. It stops at the end of the test, and must leave no goroutine behind.
func start(t testing.TB, change ...func(*Options)) *fixture {
	return startWith(t, func(*Server) {}, change...)
}

// startWith is start, with a function that changes the server before it serves.
func startWith(t testing.TB, more func(*Server), change ...func(*Options)) *fixture {
	o := Options{
		Credentials: insecure.NewCredentials(), Codec: protoCodec{}, CallTimeout: waittest.Deadline, TimeoutError: errors.New("too late"),
		MessageBytesMax: 2 << 20, HeaderBytesMax: 1 << 20, StreamsMax: 100, HandshakeTimeout: waittest.Deadline,
		PingMin: 5 * time.Second, KeepaliveInterval: time.Hour, KeepaliveTimeout: time.Minute, Workers: 8,
		Clock: clock.Real{}, Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range change {
		f(&o)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{NewServer(o), &echo{make(chan error, 100), make(chan error, 100), make(chan context.Context, 100)}, l.Addr().String()}
	f.RegisterService(&echoService, f.echo)
	more(f.Server)
	served, all := make(chan error), &noted{l, f.Server, make(map[*conn]struct{})}
	go func() { served <- f.Serve(all) }()
	t.Cleanup(func() {
		f.Stop()
		f.GracefulStop()
		if err := <-served; !errors.Is(err, grpc.ErrServerStopped) {
			t.Errorf("Serve: %v", err)
		}
		for c := range all.conns {
			checkFree(t, c)
		}
		if used := f.opts.Memory.Used(); used != 0 {
			t.Errorf("%d bytes of the memory for clients are used when all have gone", used)
		}
	})
	return f
}

func (f *fixture) dial(t testing.TB, options ...grpc.DialOption) *grpc.ClientConn {
	c, err := grpc.NewClient("passthrough:///"+f.address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(1<<30)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// soon returns a context for something that must be quick.
func soon(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Deadline)
	t.Cleanup(cancel)
	return ctx
}

// frames is a client that sends any frames.
type frames struct {
	t testing.TB
	net.Conn
	*http2.Framer
	block   bytes.Buffer
	encoder *hpack.Encoder
	decoder *hpack.Decoder
}

// raw connects such a client and sends the preface.
func (f *fixture) raw(t testing.TB, settings ...http2.Setting) *frames {
	conn, err := net.Dial("tcp", f.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	r := &frames{t: t, Conn: conn, Framer: http2.NewFramer(conn, conn)}
	r.AllowIllegalWrites = true
	r.encoder, r.decoder = hpack.NewEncoder(&r.block), hpack.NewDecoder(4096, nil)
	r.must(conn.SetDeadline(time.Now().Add(waittest.Deadline)))
	_, err = conn.Write([]byte(http2.ClientPreface))
	r.must(err)
	r.must(r.WriteSettings(settings...))
	return r
}

func (r *frames) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// open sends the headers of a call.
func (r *frames) open(id uint32, method string, end bool, more ...string) {
	r.t.Helper()
	r.block.Reset()
	all := append([]string{":method", "POST", ":scheme", "http", ":path", method, ":authority", "x", "content-type", "application/grpc"}, more...)
	for i := 0; i < len(all); i += 2 {
		r.must(r.encoder.WriteField(hpack.HeaderField{Name: all[i], Value: all[i+1]}))
	}
	r.must(r.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: r.block.Bytes(), EndHeaders: true, EndStream: end}))
}

// packed returns a message with its prefix.
func packed(body []byte) []byte {
	b, err := encoding.GetCodecV2(grpcproto.Name).Marshal(bytesOf(body))
	if err != nil {
		panic(err)
	}
	return append([]byte{0, 0, byte(b.Len() >> 16), byte(b.Len() >> 8), byte(b.Len())}, b.Materialize()...)
}

// until reads frames up to the wanted one. It decodes header blocks on the way.
func (r *frames) until(want func(f http2.Frame, fields map[string]string) bool) {
	r.t.Helper()
	for {
		f, err := r.ReadFrame()
		r.must(err)
		fields := map[string]string{}
		if h, ok := f.(*http2.HeadersFrame); ok {
			all, err := r.decoder.DecodeFull(h.HeaderBlockFragment())
			r.must(err)
			for _, field := range all {
				fields[field.Name] = field.Value
			}
			if len(fields) != len(all) || fields[":status"] != "" && fields["content-type"] != "application/grpc" {
				r.t.Errorf("the headers are %v", all)
			}
		}
		if want(f, fields) {
			return
		}
	}
}

// status reads to the end of a call.
func (r *frames) status(id uint32) (got string) {
	r.t.Helper()
	r.until(func(f http2.Frame, fields map[string]string) bool {
		switch f := f.(type) {
		case *http2.HeadersFrame:
			if f.StreamID == id && f.StreamEnded() {
				got = fields["grpc-status"]
			}
		case *http2.RSTStreamFrame:
			if f.StreamID == id {
				got = f.ErrCode.String()
			}
		case *http2.GoAwayFrame:
			got = "goaway " + f.ErrCode.String()
		}
		return got != ""
	})
	return got
}
