package etcdfollow

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// playedEtcd is an etcd that a test plays. Its cluster id is 77.
type playedEtcd struct {
	pb.UnimplementedKVServer
	// keys has its keys. put answers a put, which does not change them.
	keys *followtest.Member
	put  func(key string) error
	// alarms are its active alarms.
	alarms []*pb.AlarmMember
}

func (e *playedEtcd) header() *pb.ResponseHeader {
	h := &pb.ResponseHeader{ClusterId: 77}
	e.keys.Read(func(v state.View) { h.Revision = v.Revision() })
	return h
}

// Range implements pb.KVServer.
func (e *playedEtcd) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	a := &pb.RangeResponse{Header: e.header()}
	e.keys.Read(func(v state.View) {
		var found state.RangeResult
		v.Range(&command.Caller{}, &command.Range{Key: string(r.Key), End: string(r.RangeEnd), Revision: r.Revision}, &found)
		for _, kv := range found.KVs {
			a.Kvs = append(a.Kvs, &mvccpb.KeyValue{
				Key: []byte(kv.Key), Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
			})
		}
	})
	return a, nil
}

// Put implements pb.KVServer.
func (e *playedEtcd) Put(_ context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	return &pb.PutResponse{Header: e.header()}, e.put(string(r.Key))
}

// serve returns the address where the etcd listens until the test ends.
func (e *playedEtcd) serve(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterKVServer(server, e)
	pb.RegisterLeaseServer(server, playedLeases{})
	pb.RegisterMaintenanceServer(server, playedStatus{alarms: e.alarms})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// forwarding returns a Forwarder of a cluster that follows the etcd.
func (e *playedEtcd) forwarding(t *testing.T) *Forwarder {
	t.Helper()
	a, servers := followtest.NewMember(), []string{e.serve(t)}
	a.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: servers, Cluster: 77})
	a.Must(&command.ReplayKeys{Revision: e.header().Revision, Term: 1})
	a.Must(&command.FollowEtcd{Phase: command.Following, Term: 1, Servers: servers, Cluster: 77})
	f := NewForwarder(Options{Member: a, Records: follow.NewRecords(a, command.SourceEtcd, 1, follow.Flags{}), Log: slog.New(slog.DiscardHandler)})
	var running sync.WaitGroup
	running.Go(func() { _ = f.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return f
}

// TestForwardedTogether: a client that gives up, or whose request the etcd refuses, does not end the requests of other
// clients.
func TestForwardedTogether(t *testing.T) {
	arrived, release := make(chan string), make(chan struct{})
	e := &playedEtcd{keys: followtest.NewMember(), put: func(key string) error {
		if key == "refused" {
			return rpctypes.ErrGRPCRequestTooLarge
		}
		arrived <- key
		<-release
		return nil
	}}
	f := e.forwarding(t)
	put := func(ctx context.Context, key string) chan error {
		done := make(chan error, 1)
		go func() {
			_, err := f.Propose(ctx, command.Caller{}, &command.Put{Key: key})
			done <- err
		}()
		return done
	}
	patient := put(t.Context(), "patient")
	<-arrived
	ctx, giveUp := context.WithCancel(t.Context())
	impatient := put(ctx, "impatient")
	<-arrived
	giveUp()
	if err := <-impatient; !errors.Is(err, command.Unknown) {
		t.Errorf("the client that has given up gets %v", err)
	}
	if err := <-put(t.Context(), "refused"); !errors.Is(err, command.TooLarge) {
		t.Errorf("the client whose request is too large gets %v", err)
	}
	close(release)
	if err := <-patient; err != nil {
		t.Errorf("another client gets %v", err)
	}
}

// TestReadAfterRestore: a client cannot read here what an etcd had before it was restored from a backup.
func TestReadAfterRestore(t *testing.T) {
	e := &playedEtcd{keys: written("a1", "a2")}
	f := e.forwarding(t)
	if err := f.Sync(t.Context()); err != nil {
		t.Errorf("before that: %v", err)
	}
	e.keys.Lock()
	e.keys.Machine = written("a1").Machine
	e.keys.Unlock()
	if err := f.Sync(t.Context()); !errors.Is(err, command.NoLeader) {
		t.Errorf("after that: %v", err)
	}
}

// TestWriteBeforeCopy: a cluster whose revision is above the etcd's never begins its copy. The error of a write points
// to the status, which has that cause.
func TestWriteBeforeCopy(t *testing.T) {
	a := followtest.NewMember()
	f := NewForwarder(Options{Member: a, Records: follow.NewRecords(a, command.SourceEtcd, 1, follow.Flags{}), Log: slog.New(slog.DiscardHandler)})
	_, err := f.Propose(t.Context(), command.Caller{}, &command.Put{Key: "a"})
	if want := "okapi follow status"; !errors.Is(err, command.NotDone) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want the outcome NotDone with %q", err, want)
	}
}

// TestWriteNamesTheEtcd: the error blames the etcd. Its outcome lets clients try other endpoints.
func TestWriteNamesTheEtcd(t *testing.T) {
	e := &playedEtcd{keys: written("a1", "a2")}
	f := e.forwarding(t)
	e.keys.Lock()
	e.keys.Machine = written("a1").Machine
	e.keys.Unlock()
	want := func(text string) error {
		t.Helper()
		_, err := f.Propose(t.Context(), command.Caller{}, &command.Put{Key: "a"})
		if !errors.Is(err, command.NoLeader) || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want the outcome NoLeader with %q", err, text)
		}
		return err
	}
	_ = want("cannot connect to the followed etcd")
	f.o.Records.Reject(t.Context(), errOtherEtcd)
	if err := want(errOtherEtcd.Error()); !errors.Is(err, admin.ErrEtcdRejected) {
		t.Errorf("got %v, want %v", err, admin.ErrEtcdRejected)
	}
}

func TestTooLargeNamesTheLimit(t *testing.T) {
	for refusal, want := range map[error]string{rpctypes.ErrGRPCTooManyOps: "its --max-txn-ops", rpctypes.ErrGRPCRequestTooLarge: "its --max-request-bytes"} {
		e := &playedEtcd{keys: followtest.NewMember(), put: func(string) error { return refusal }}
		_, err := e.forwarding(t).Propose(t.Context(), command.Caller{}, &command.Put{Key: "a"})
		if !errors.Is(err, command.TooLarge) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v becomes %v, want %q", refusal, err, want)
		}
	}
}

// TestOutcomeOf: a request that the etcd has certainly not carried out is not reported as unknown. Otherwise okapi
// would repeat a step of a job without end instead of making it smaller.
func TestOutcomeOf(t *testing.T) {
	for from, want := range map[error]error{
		rpctypes.ErrGRPCTooManyOps: command.TooLarge, rpctypes.ErrGRPCRequestTooLarge: command.TooLarge,
		rpctypes.ErrGRPCInvalidAuthToken: command.NotDone, rpctypes.ErrGRPCAuthOldRevision: command.NotDone,
		rpctypes.ErrGRPCTimeout: command.Unknown,
	} {
		if code, err := outcomeOf(from); code != state.OK || !errors.Is(err, want) {
			t.Errorf("%v becomes %v, %v; want %v", from, code, err, want)
		}
	}
}

type playedStatus struct {
	pb.UnimplementedMaintenanceServer
	alarms []*pb.AlarmMember
}

func (playedStatus) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{RaftIndex: 100}, nil
}

func (s playedStatus) Alarm(context.Context, *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return &pb.AlarmResponse{Alarms: s.alarms}, nil
}
