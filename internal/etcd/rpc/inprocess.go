package rpc

import (
	"context"
	"errors"
	"io"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/support/budget"
)

// Local calls the services of a Server from inside the process, as a grpc.ClientConn does from outside. The calls use
// the same codec, limits and interceptors, so nothing is decided in two places. There is no connection: handlers find
// no peer in their context and cannot send headers, and call options are ignored.
//
// The metadata of a call comes from its context, as outgoing metadata. A call ends when its context does, so the caller
// must make sure that it ends.
type Local struct{ server *Server }

// Local returns a client for calls from inside the process. Register all services before you use it.
func (s *Server) Local() *Local { return &Local{s} }

// Invoke implements grpc.ClientConnInterface.
func (l *Local) Invoke(ctx context.Context, path string, args, reply any, _ ...grpc.CallOption) error {
	s := l.server
	m, err := s.methodOf(path)
	if err != nil {
		return err
	}
	request, err := s.encode(args)
	if err != nil {
		return err
	}
	var answer []byte
	done := make(chan struct{})
	if why := s.runLocal(func() {
		var out any
		if out, err = m.unary.Handler(m.service, incomingContext(ctx), func(into any) error { return s.decode(request, into) }, s.opts.Unary); err == nil {
			answer, err = s.answerLocal(ctx, out)
		}
		close(done) // not deferred: after a panic, the caller would see a success before the process ends
	}); why != nil {
		return why
	}
	<-done
	if err != nil {
		return statusOf(err).Err()
	}
	return s.unpack(answer, 0, "", reply)
}

// NewStream implements grpc.ClientConnInterface.
func (l *Local) NewStream(ctx context.Context, d *grpc.StreamDesc, path string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	m, err := l.server.methodOf(path)
	if err != nil {
		return nil, err
	}
	st := &localStream{
		server: l.server, ctx: incomingContext(ctx),
		requests: make(chan []byte), sendClosed: make(chan struct{}), answers: make(chan []byte), ended: make(chan struct{}),
	}
	if why := l.server.runLocal(func() {
		st.err = io.EOF
		if why := statusOf(l.server.runStream(m, localHandler{st})); why != nil {
			st.err = why.Err()
		}
		close(st.ended) // not deferred, as in Invoke
	}); why != nil {
		return nil, why
	}
	return localClient{st, d.ClientStreams}, nil
}

// errStopped is the error of a call that comes while the server stops.
var errStopped = status.Error(codes.Unavailable, grpc.ErrServerStopped.Error())

// runLocal runs a call from inside in a goroutine of its own. The caller's goroutine would do, except for one case: a
// failed assertion in a handler must end the process, and net/http recovers panics of its handlers.
func (s *Server) runLocal(call func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.runLocked(call) {
		return errStopped
	}
	return nil
}

// methodOf returns the method of a path.
func (s *Server) methodOf(path string) (*method, error) {
	var h callHeaders
	s.find(path, &h)
	return h.method, h.refusal.Err()
}

// incomingContext returns the handler's context for a call that was made with ctx. The handler's own calls to
// other servers must not carry the headers and the token of its client.
func incomingContext(ctx context.Context) context.Context {
	md, _ := metadata.FromOutgoingContext(ctx)
	return metadata.NewIncomingContext(metadata.NewOutgoingContext(ctx, nil), md)
}

func (s *Server) encode(m any) ([]byte, error) {
	_ = s.opts.Codec.Size(m)
	parts, err := s.opts.Codec.Encode(m)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: error while marshaling: %v", err)
	}
	return slices.Concat(parts...), nil
}

// answerLocal encodes the answer to a call, unless clients have left too many answers unread. ctx may be the context of
// an HTTP request.
func (s *Server) answerLocal(ctx context.Context, m any) ([]byte, error) {
	if err := budget.Prepare(ctx, s.opts.Codec.Size(m)); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return s.encode(m)
}

// decode decodes a request, unless it is too large.
func (s *Server) decode(body []byte, into any) error {
	if why := s.tooLarge(uint32(len(body))); why != nil {
		return why.Err()
	}
	return s.unpack(body, 0, "", into)
}

// localStream is a stream with both sides in this process. A message waits until the other side receives it; there is
// no queue.
type localStream struct {
	server            *Server
	ctx               context.Context
	requests, answers chan []byte
	sendClosed        chan struct{} // closed when the client has sent everything
	ended             chan struct{} // closed when the handler has returned
	err               error         // the handler's error, io.EOF for none; set before ended is closed
}

// encodeTo encodes a message and sends it to the other side. If the handler has returned, the error is io.EOF, and
// RecvMsg returns the status of the call, as in gRPC.
func (st *localStream) encodeTo(to chan<- []byte, m any) error {
	body, err := st.server.encode(m)
	if err != nil {
		return err
	}
	return st.sendTo(to, body)
}

func (st *localStream) sendTo(to chan<- []byte, body []byte) error {
	select {
	case to <- body:
		return nil
	case <-st.ended:
		return io.EOF
	case <-st.ctx.Done():
		return status.FromContextError(st.ctx.Err()).Err()
	}
}

// Context implements grpc.ServerStream and grpc.ClientStream.
func (st *localStream) Context() context.Context { return st.ctx }

// localHandler is the handler's side of the stream, a grpc.ServerStream.
type localHandler struct{ *localStream }

// SendMsg implements grpc.ServerStream. It waits until the client has received the message.
func (h localHandler) SendMsg(m any) error {
	b, many := m.(*Batch)
	if !many {
		return h.encodeTo(h.answers, m)
	}
	body, err := h.server.encode(b)
	if err != nil {
		return err
	}
	return (&Batch{Bytes: body}).Each(func(message []byte) error { return h.sendTo(h.answers, message) })
}

// RecvMsg implements grpc.ServerStream.
func (h localHandler) RecvMsg(m any) error {
	select {
	case body := <-h.requests:
		return h.server.decode(body, m)
	case <-h.sendClosed:
		return io.EOF
	case <-h.ctx.Done():
		return status.FromContextError(h.ctx.Err()).Err()
	}
}

// SetHeader implements grpc.ServerStream.
func (localHandler) SetHeader(metadata.MD) error { return nil }

// SendHeader implements grpc.ServerStream.
func (localHandler) SendHeader(metadata.MD) error { return nil }

// SetTrailer implements grpc.ServerStream.
func (localHandler) SetTrailer(metadata.MD) {}

// localClient is the client's side of the stream, a grpc.ClientStream.
type localClient struct {
	*localStream
	clientStreams bool // the client may send any number of messages, not just one
}

// SendMsg implements grpc.ClientStream. It waits until the handler has received the message.
func (c localClient) SendMsg(m any) error {
	err := c.encodeTo(c.requests, m)
	if errors.Is(err, io.EOF) && !c.clientStreams {
		return nil // generated code then gets the status from RecvMsg, as with gRPC's client
	}
	return err
}

// CloseSend implements grpc.ClientStream. Call it once.
func (c localClient) CloseSend() error {
	close(c.sendClosed)
	return nil
}

// RecvMsg implements grpc.ClientStream.
func (c localClient) RecvMsg(m any) error {
	select {
	case body := <-c.answers:
		return c.server.unpack(body, 0, "", m)
	case <-c.ended:
		return c.err
	case <-c.ctx.Done():
		return status.FromContextError(c.ctx.Err()).Err()
	}
}

// Header implements grpc.ClientStream.
func (localClient) Header() (metadata.MD, error) { return nil, nil }

// Trailer implements grpc.ClientStream.
func (localClient) Trailer() metadata.MD { return nil }
