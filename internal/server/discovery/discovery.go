// Package discovery finds the members of a cluster that is founded without a list of them. They find each other at
// another cluster (Registry) or in DNS (Records).
package discovery

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const (
	// pauseTime is the time between two reads of a registry.
	pauseTime = 500 * time.Millisecond
	// redialTime is the first pause before another connection to an endpoint. It doubles up to pauseTime.
	redialTime = 100 * time.Millisecond
	// reminder is the time after which the log repeats an unchanged reason for waiting.
	reminder = 30 * time.Second
)

// ErrFull says that the cluster already has all its members, and this one is not among them.
var ErrFull = errors.New("the cluster has all its members already")

// Registry is a running cluster, of okapi or etcd, at which the members of a new cluster find each other. The keys are
// etcd's (server/etcdserver/api/v3discovery), so it also works with scripts for etcd. Below /_etcd/registry/TOKEN:
//
//   - _config/size is the number of members.
//   - members/ID is a member that has registered, with its name and peer URLs.
//
// The first members to register are the members of the cluster.
type Registry struct {
	// Endpoints are client URLs. One without a scheme is used with TLS if TLS is set.
	Endpoints []string
	Token     string
	// TLS may be nil if no endpoint begins with https.
	TLS *tls.Config
	// User may be empty.
	User, Password string
	// DialTimeout is the time limit for a connection, RequestTimeout that for a request.
	DialTimeout, RequestTimeout time.Duration
	Log                         *slog.Logger

	conns []*grpc.ClientConn
	token string // from the login of User; empty before it
}

// Join registers this member and waits until all members have registered. With an empty self, it only waits. It returns
// the members in the order in which they registered, each in the form of --initial-cluster.
//
// The error is ErrFull or that of ctx. All other problems may pass, so Join logs them and tries again.
func (r *Registry) Join(ctx context.Context, id uint64, self string) (all []string, err error) {
	defer r.close()
	if err := r.open(); err != nil {
		return nil, err
	}
	logged, loggedAt := "", time.Time{}
	for {
		all, reason := r.check(ctx, id, self)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case reason == nil:
			return all, nil
		case errors.Is(reason, ErrFull):
			return nil, reason
		case reason.Error() != logged || time.Since(loggedAt) > reminder:
			logged, loggedAt = reason.Error(), time.Now()
			r.Log.Warn("this member waits for the others of its new cluster", "reason", logged)
		}
		next := time.NewTimer(pauseTime)
		select {
		case <-next.C:
		case <-ctx.Done():
			next.Stop()
		}
	}
}

// open creates the connections. They are opened when they are first used.
func (r *Registry) open() error {
	// WithConnectParams also replaces gRPC's default backoff. With a zero Backoff, gRPC would dial in a busy loop.
	connect := grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: redialTime, Multiplier: 2, MaxDelay: pauseTime},
		MinConnectTimeout: r.DialTimeout,
	})
	for _, endpoint := range r.Endpoints {
		scheme, address, found := strings.Cut(endpoint, "://")
		if !found {
			scheme, address = "", endpoint
		}
		creds := insecure.NewCredentials()
		if scheme == "https" || scheme == "" && r.TLS != nil {
			creds = credentials.NewTLS(r.TLS)
		}
		conn, err := grpc.NewClient("passthrough:///"+strings.TrimSuffix(address, "/"), grpc.WithTransportCredentials(creds), connect)
		if err != nil {
			return fmt.Errorf("connect to %s: %w", endpoint, err)
		}
		r.conns = append(r.conns, conn)
	}
	return nil
}

func (r *Registry) close() {
	for _, c := range r.conns {
		_ = c.Close() // No request is pending.
	}
	r.conns = nil
}

// check returns the members if all have registered, and otherwise the reason to wait. It registers this member if it is
// not there yet.
func (r *Registry) check(ctx context.Context, id uint64, self string) (all []string, reason error) {
	folder := path.Join("/_etcd/registry", r.Token)
	sizeKey, members := folder+"/_config/size", folder+"/members/"
	own := members + strconv.FormatUint(id, 16)
	got, err := r.get(ctx, &pb.RangeRequest{Key: []byte(sizeKey)})
	if err != nil {
		return nil, err
	}
	if len(got.Kvs) == 0 {
		return nil, fmt.Errorf("the number of members is not set at --discovery-endpoints: set it with etcdctl put %s 3", sizeKey)
	}
	size, err := strconv.Atoi(string(got.Kvs[0].Value))
	if err != nil || size < 1 {
		return nil, fmt.Errorf("%s is %q at --discovery-endpoints: set it to the number of members", sizeKey, got.Kvs[0].Value)
	}
	end := members[:len(members)-1] + string(rune('/'+1))
	got, err = r.get(ctx, &pb.RangeRequest{Key: []byte(members), RangeEnd: []byte(end), SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND})
	if err != nil {
		return nil, err
	}
	present := false
	for _, kv := range got.Kvs[:min(size, len(got.Kvs))] {
		all = append(all, string(kv.Value))
		present = present || string(kv.Key) == own
	}
	switch {
	case self != "" && !present && len(all) == size:
		return nil, fmt.Errorf("%w (%d): start this member with another --discovery-token, "+
			"or add it with okapi member add and start it with --initial-cluster-state existing", ErrFull, size)
	case self != "" && !present:
		err := r.ask(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(own), Value: []byte(self)})
			return err
		})
		return nil, cmp.Or(err, fmt.Errorf("%d of %d members are there", len(all)+1, size))
	case len(all) < size:
		return nil, fmt.Errorf("%d of %d members are there", len(all), size)
	}
	return all, nil
}

func (r *Registry) get(ctx context.Context, what *pb.RangeRequest) (got *pb.RangeResponse, err error) {
	err = r.ask(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		got, err = pb.NewKVClient(conn).Range(ctx, what)
		return err
	})
	return got, err
}

// ask calls the endpoints one after the other until one answers. That one is the first for the next call.
func (r *Registry) ask(ctx context.Context, call func(context.Context, *grpc.ClientConn) error) (err error) {
	for range r.conns {
		if err = r.askFirst(ctx, call); err == nil || ctx.Err() != nil {
			return err
		}
		err = fmt.Errorf("ask %s of --discovery-endpoints: %w", strings.TrimPrefix(r.conns[0].Target(), "passthrough:///"), err)
		r.token = "" // The token may be the reason.
		r.conns = append(r.conns[1:], r.conns[0])
	}
	return err
}

func (r *Registry) askFirst(ctx context.Context, call func(context.Context, *grpc.ClientConn) error) error {
	ctx, stop := context.WithTimeout(ctx, r.RequestTimeout)
	defer stop()
	if r.User != "" && r.token == "" {
		in, err := pb.NewAuthClient(r.conns[0]).Authenticate(ctx, &pb.AuthenticateRequest{Name: r.User, Password: r.Password})
		if err != nil {
			return fmt.Errorf("log in as --discovery-user: %w", err)
		}
		r.token = in.Token
	}
	if r.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", r.token)
	}
	return call(ctx, r.conns[0])
}
