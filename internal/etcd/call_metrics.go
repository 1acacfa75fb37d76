package etcd

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// calls counts the calls of the gRPC server, including those that the guard refuses. The counters of each method are
// found once, so a call costs one lookup in a map that never changes. It calls the guard itself, because gRPC's chain
// of interceptors would allocate for each call.
type calls struct {
	guard    *callGuard
	clock    clock.Clock
	byMethod map[string]*telemetry.Call
	traffic  *telemetry.Traffic
}

// resolve finds the counters of all methods. Call it after all services are registered, and before the server serves.
func (c *calls) resolve(services map[string]grpc.ServiceInfo, m *telemetry.Metrics) {
	var names []string
	for code := codes.OK; code <= codes.Unauthenticated; code++ {
		names = append(names, code.String())
	}
	c.byMethod, c.traffic = make(map[string]*telemetry.Call), &m.Traffic
	for service, info := range services { // the order does not matter
		for _, method := range info.Methods {
			c.byMethod["/"+service+"/"+method.Name] = m.Call(service, method.Name, kindOf(&method), names)
		}
	}
}

// kindOf returns the label for how a method streams.
func kindOf(m *grpc.MethodInfo) string {
	switch {
	case m.IsClientStream && m.IsServerStream:
		return "bidi_stream"
	case m.IsClientStream:
		return "client_stream"
	case m.IsServerStream:
		return "server_stream"
	default:
		return "unary"
	}
}

// unary is the interceptor of unary calls.
func (c *calls) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	call := counted{c.byMethod[info.FullMethod], info.FullMethod, c.clock.Now()}
	call.countStart()
	resp, err := c.guard.unary(ctx, req, info, next)
	call.countEnd(ctx, c, requestAnswer{req, resp}, err)
	return resp, err
}

// counted is a call of one message that is counted.
type counted struct {
	counters *telemetry.Call
	path     string
	began    time.Time
}

func (one *counted) countStart() {
	one.counters.Started.Inc()
	one.counters.Received.Inc()
}

// requestAnswer is a request and its answer.
type requestAnswer struct{ request, answer any }

// countEnd counts the end of a call, and returns its time.
func (one *counted) countEnd(ctx context.Context, c *calls, e requestAnswer, err error) (now time.Time) {
	if err == nil {
		one.counters.Sent.Inc()
	}
	one.counters.Handled()[codeOf(err)].Inc()
	now = c.clock.Now()
	took := now.Sub(one.began)
	one.counters.Took(took, err == nil)
	if c.traffic.Wants(took) || telemetry.IsLarge(valueBytes(e.request), valueBytes(e.answer)) {
		r := describeCall(ctx, one.path, e, took)
		r.User = c.guard.knownUser(ctx)
		c.traffic.Note(r)
	}
	return now
}

// stream is the interceptor of streams.
func (c *calls) stream(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	call := c.byMethod[info.FullMethod]
	call.Started.Inc()
	err := c.guard.stream(srv, &countedStream{s, call}, info, next)
	call.Handled()[codeOf(err)].Inc()
	return err
}

// codeOf returns the code that gRPC sends for an error.
func codeOf(err error) codes.Code {
	s, ok := status.FromError(err)
	if !ok {
		s = status.FromContextError(err)
	}
	return min(s.Code(), codes.Unauthenticated)
}

// countedStream is a stream whose messages are counted.
type countedStream struct {
	grpc.ServerStream
	call *telemetry.Call
}

// SendMsg implements grpc.ServerStream.
func (s *countedStream) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	if err != nil {
		return err
	}
	if b, many := m.(*rpc.Batch); many {
		s.call.Sent.Add(float64(b.Count))
		return nil
	}
	s.call.Sent.Inc()
	return nil
}

// RecvMsg implements grpc.ServerStream.
func (s *countedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	if err == nil {
		s.call.Received.Inc()
	}
	return err
}
