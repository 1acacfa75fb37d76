package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/etcd/rpc"
	"github.com/okapi-kv/okapi/internal/support/rounds"
)

// direct serves calls that wait for nothing but the log or a read round, without a goroutine for each. The goroutine
// that reads the connection decodes and checks the request. It gives the command to the replica, or the read to the
// next round. The goroutine that has the result encodes it into the connection's output. A serializable read of one key
// is answered at once.
//
// The handlers of the services get all other calls: those that would have to wait for something else (an unknown token,
// a member that does not serve yet, space for another command), reads of more than one key, and calls from inside the
// process. Both ways share checks, translation and errors.
type direct struct {
	calls *calls
	kv    *kvServer
	// rounds are the read rounds. All reads of a round share one read index request, so a read costs no message and no
	// goroutine of its own.
	rounds *rounds.Rounds[*directCall]
}

// runRounds runs read rounds until ctx is done.
func (d *direct) runRounds(ctx context.Context) error {
	left := d.rounds.Run(ctx, d.kv.requestTimeout, d.kv.replica.ReadIndex, func(reads []*directCall, err error) {
		if err == nil {
			d.readAll(reads)
			return
		}
		for _, e := range reads {
			// it joined late, and has time left
			if errors.Is(err, command.TimedOut) && !e.call.Done() && d.rounds.Join(e) {
				continue
			}
			e.fail(writeError(err))
		}
	})
	for _, e := range left {
		e.fail(rpctypes.ErrGRPCStopped)
	}
	return nil
}

// prefetchReads is how many reads wait for memory together. Their data fits in the cache of a processor.
const prefetchReads = 64

// readAll does the reads of a round, and answers them. With many keys, each read would wait for memory. So the store
// first prefetches a batch of keys, and then they are read.
func (d *direct) readAll(reads []*directCall) {
	now := d.calls.clock.Now()
	for batch := range slices.Chunk(reads, prefetchReads) {
		if len(batch) > 1 {
			keys := make([]string, len(batch))
			for i, e := range batch {
				keys[i] = e.cmd.(*command.Range).Key
			}
			d.kv.replica.Read(func(v state.View) { v.Prefetch(keys) })
		}
		for _, e := range batch {
			now = e.read(now)
		}
	}
}

// serve registers the direct calls with a server.
func (d *direct) serve(s *rpc.Server) {
	for path, request := range storeCalls() {
		counters := d.calls.byMethod[path]
		s.Direct(path, func(c rpc.Call) bool {
			e := &directCall{call: c, server: d, counted: counted{counters, path, d.calls.clock.Now()}, request: request()}
			return d.admits(e) && e.begin()
		})
	}
}

// callMeta is what the metadata of a call says about the client. Calls with the same metadata share it.
type callMeta struct {
	requests                prometheus.Counter // counts the calls with this API version
	invalid, wantsLeader    bool
	token, name, connection string
	origin                  []command.Identity
}

// readMeta reads the metadata of a call.
func (c *calls) readMeta(ctx context.Context) any {
	version, valid := apiVersion(ctx)
	g := &callMeta{
		invalid: !valid, wantsLeader: wantsLeader(ctx), token: tokenOf(ctx), name: commonName(ctx), origin: originOf(ctx),
		connection: clientOf(ctx).connection,
	}
	if valid {
		g.requests = c.guard.metrics.Client("unary", version)
	}
	return g
}

// admits reports whether a call may be served directly. It also sets the caller.
func (d *direct) admits(e *directCall) bool {
	g, ok := e.call.Meta().(*callMeta)
	e.meta = g
	if !ok || g.invalid || !d.calls.guard.serving.isServing() || g.wantsLeader && d.kv.replica.Status().LeaderID == 0 {
		return false
	}
	e.who = command.Caller{Protocol: command.Etcd}
	if d.kv.authn.On() {
		known := true
		if g.token == "" {
			e.who = d.kv.authn.Certified(g.name)
		} else if e.who, known = d.kv.authn.CallerNow(g.token); !known {
			return false
		}
	}
	e.who = d.kv.authn.WithOrigin(g.origin, e.who)
	e.who.Connection = g.connection
	return true
}

// directCall is a gRPC call that is served without a goroutine of its own.
type directCall struct {
	counted
	answer
	call     rpc.Call
	server   *direct
	meta     *callMeta
	who      command.Caller
	request  proto.Message
	cmd      command.Command
	attempts int // proposals of cmd
}

// begin starts to serve the call. If it returns false, nothing has changed, and the handler gets the call. The handler
// can wait, and it reports what is wrong with a request that cannot be decoded.
func (e *directCall) begin() bool {
	if proto.Unmarshal(e.call.Request(), e.request) != nil {
		return false
	}
	switch r := e.request.(type) {
	case *pb.RangeRequest:
		return len(r.GetRangeEnd()) == 0 && e.readKey(r)
	case *pb.TxnRequest:
		if readOnly(r) {
			return false
		}
	}
	cmd, err := e.server.kv.commandOf(e.request)
	if err != nil {
		return e.refused(err)
	}
	return e.propose(cmd)
}

// readKey reads one key, at once or after the next read round.
func (e *directCall) readKey(r *pb.RangeRequest) bool {
	if e.refused(checkRange(r)) {
		return true
	}
	e.cmd = translateRange(r)
	if r.GetSerializable() {
		e.count()
		e.read(e.began)
		return true
	}
	if !e.server.rounds.Join(e) {
		return false
	}
	e.count()
	return true
}

// count counts the start of a direct call. The interceptor counts the calls of handlers.
func (e *directCall) count() {
	e.countStart()
	e.meta.requests.Inc()
	e.server.kv.metrics.BytesReceived.Add(float64(len(e.call.Request())))
}

// refused ends the call if err is not nil, and reports whether it did.
func (e *directCall) refused(err error) bool {
	if err != nil {
		e.count()
		e.fail(err)
	}
	return err != nil
}

// propose gives a command to the replica. It returns false if the command has to wait.
func (e *directCall) propose(cmd command.Command) bool {
	if err := e.server.kv.checkSize(e.request, cmd); err != nil {
		e.server.kv.audit.note(e.who, e.request, err)
		return e.refused(err)
	}
	e.cmd = cmd
	err := e.server.kv.replica.TrySubmit(e.who, cmd, e.call, e.done)
	if errors.Is(err, command.Overloaded) {
		return false
	}
	e.count()
	if err != nil {
		e.fail(writeError(err))
	}
	return true
}

// done takes the outcome of the command.
func (e *directCall) done(r state.Result, err error) {
	if err != nil || r.Code != state.OK {
		e.notDone(&r, err)
		return
	}
	e.answer = answer{e.server.kv.replica.Status(), r.Revision, r.Body}
	e.finish(nil)
	e.call.Answer(e)
}

// notDone ends the call after a command that was refused or has no result. If it was not done because the leader
// changed, it is proposed again, as long as the client waits.
func (e *directCall) notDone(r *state.Result, err error) {
	if e.attempts++; mayRetry(err, e.attempts) && !e.call.Done() {
		if err = e.server.kv.replica.TrySubmit(e.who, e.cmd, e.call, e.done); err == nil {
			return
		}
	}
	e.fail(resultError(r, err))
}

// read does the read and answers. began is the time when it started. It returns the time when it ended: the next read
// of the round starts then, so each read needs the clock only once.
func (e *directCall) read(began time.Time) (ended time.Time) {
	m := e.server.kv.metrics
	if err := e.readStore(); err != nil {
		ended = e.finish(err)
		m.RangeFailed.Observe(ended.Sub(began).Seconds())
		e.call.Fail(err)
		return ended
	}
	m.Ranges.Inc()
	e.status = e.server.kv.replica.Status()
	ended = e.finish(nil)
	m.RangeDone.Observe(ended.Sub(began).Seconds())
	e.call.Answer(e)
	return ended
}

// readStore reads the key from the store.
func (e *directCall) readStore() error {
	one, code := new(rangeRead), state.OK
	e.server.kv.replica.Read(func(v state.View) { code = one.read(v, &e.who, e.cmd.(*command.Range)) })
	e.revision, e.body = one.revision, &one.RangeResult
	return refusal(code, "")
}

// fail ends the call with an error.
func (e *directCall) fail(err error) {
	e.finish(err)
	e.call.Fail(err)
}

// finish counts the end of the call, and returns its time.
func (e *directCall) finish(err error) (now time.Time) {
	ended := requestAnswer{request: e.request}
	if err == nil {
		ended.answer = &e.answer
	}
	return e.countEnd(e.call.Context(), e.server.calls, ended, err)
}

// Drop implements rpc.Recomputable. It keeps the result of a command, which cannot be computed again.
func (e *directCall) Drop() {
	if _, reads := e.cmd.(*command.Range); reads {
		e.body = nil
	}
}

// Recompute implements rpc.Recomputable.
func (e *directCall) Recompute() error {
	if _, reads := e.cmd.(*command.Range); reads && e.body == nil {
		return e.readStore()
	}
	return nil
}

// AppendTo implements rpc.Answer.
func (e *directCall) AppendTo(b []byte) []byte {
	before := len(b)
	b = e.encode(b)
	e.server.kv.metrics.BytesSent.Add(float64(len(b) - before))
	return b
}
