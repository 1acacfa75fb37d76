package load

import (
	"bytes"
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/okapi-kv/okapi/internal/support/parallel"
)

// stock makes requests with grpc-go and etcd's own messages, like most clients of etcd. It needs several times the
// processor time of this package's connections.
type stock struct {
	conns []*grpc.ClientConn
	token string
}

// UseGRPCGo makes the requests with grpc-go. It opens the connections, so that the load does not include their
// handshakes. Call close afterwards to close them.
func (l *Load) UseGRPCGo(ctx context.Context) (close func(), err error) {
	s := new(stock)
	close = func() {
		for _, c := range s.conns {
			_ = c.Close()
		}
	}
	for i := range min(l.Connections, l.Callers) {
		t := l.Targets[i%len(l.Targets)]
		secure, address := insecure.NewCredentials(), "passthrough:///"+t.Address
		if t.TLS != nil {
			secure = credentials.NewTLS(t.TLS)
		}
		if t.Network == "unix" {
			address = "unix:" + t.Address
		}
		c, err := grpc.NewClient(address, grpc.WithTransportCredentials(secure), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
		if err != nil {
			close()
			return nil, fmt.Errorf("connect to %s: %w", t.Address, err)
		}
		s.conns = append(s.conns, c)
	}
	s.connect(ctx)
	if name, password, given := bytes.Cut([]byte(l.Targets[0].User), []byte(":")); given {
		r, err := etcdserverpb.NewAuthClient(s.conns[0]).Authenticate(ctx, &etcdserverpb.AuthenticateRequest{Name: string(name), Password: string(password)})
		if err != nil {
			close()
			return nil, err
		}
		s.token = r.Token
	}
	l.call = s.call
	return close, nil
}

// connect opens the connections now; grpc-go would wait for their first calls. If a connection cannot be opened, its
// calls return the error.
func (s *stock) connect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	const atOnce = 100
	parallel.Run(min(atOnce, len(s.conns)), func(from int) {
		for i := from; i < len(s.conns); i += atOnce {
			c := s.conns[i]
			c.Connect()
			c.WaitForStateChange(ctx, connectivity.Idle)
			c.WaitForStateChange(ctx, connectivity.Connecting)
		}
	})
}

// call makes a request.
func (s *stock) call(ctx context.Context, caller int, r *Request) error {
	if s.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", s.token)
	}
	c := s.conns[caller%len(s.conns)]
	kv := etcdserverpb.NewKVClient(c)
	switch r.Kind {
	case Put:
		_, err := kv.Put(ctx, &etcdserverpb.PutRequest{Key: r.Key, Value: r.Value})
		return err
	case Get, Range:
		return stockRange(ctx, kv, r)
	case DeleteRange:
		_, err := kv.DeleteRange(ctx, &etcdserverpb.DeleteRangeRequest{Key: r.Key, RangeEnd: r.End})
		return err
	case Txn:
		answer, err := kv.Txn(ctx, stockTxn(r))
		if err == nil && !answer.Succeeded {
			err = fmt.Errorf("the condition of a transaction for key %q is not met", r.Key)
		}
		return err
	case Grant:
		_, err := etcdserverpb.NewLeaseClient(c).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{TTL: leaseTTL, ID: r.ID})
		return err
	}
	return fmt.Errorf("the stock client does not make this kind of request")
}

func stockRange(ctx context.Context, kv etcdserverpb.KVClient, r *Request) error {
	answer, err := kv.Range(ctx, &etcdserverpb.RangeRequest{Key: r.Key, RangeEnd: r.End, Limit: int64(r.Limit), Serializable: r.Stale})
	got := reply{keys: len(answer.GetKvs())}
	switch {
	case err != nil:
		return err
	case r.Kind == Get && got.keys == 1:
		if !bytes.Equal(answer.Kvs[0].Value, r.Value) {
			return fmt.Errorf("key %q does not have the value that was written", r.Key)
		}
		return nil
	}
	return got.check(r)
}

func stockTxn(r *Request) *etcdserverpb.TxnRequest {
	t := new(etcdserverpb.TxnRequest)
	switch r.If {
	case Exists:
		t.Compare = []*etcdserverpb.Compare{{
			Result:      etcdserverpb.Compare_GREATER,
			Target:      etcdserverpb.Compare_VERSION,
			Key:         r.Key,
			TargetUnion: &etcdserverpb.Compare_Version{},
		}}
	case Missing:
		t.Compare = []*etcdserverpb.Compare{{Target: etcdserverpb.Compare_MOD, Key: r.Key, TargetUnion: &etcdserverpb.Compare_ModRevision{}}}
		t.Failure = []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestRange{RequestRange: &etcdserverpb.RangeRequest{Key: r.Key}}}}
	}
	for _, w := range r.Batch {
		t.Success = append(t.Success,
			&etcdserverpb.RequestOp{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: w.Key, Value: w.Value}}})
	}
	return t
}
