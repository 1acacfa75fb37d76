// Package etcdclient connects to a server of an etcd, as its clients do.
package etcdclient

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// Conn is a connection to one server of an etcd. It is safe for concurrent use, and may be passed to the constructors
// of etcd's services, such as pb.NewKVClient.
type Conn struct {
	*grpc.ClientConn

	// token is from the login; empty without a user.
	token atomic.Value
}

// RequestTimeout limits a request.
const RequestTimeout = 5 * time.Second

// Dial prepares a connection to a URL, or to host:port. Without a scheme, it uses TLS if there is a config. The first
// request connects.
func Dial(server string, config *tls.Config, options ...grpc.DialOption) (*Conn, error) {
	scheme, address, found := strings.Cut(server, "://")
	if !found {
		scheme, address = "", server
	}
	creds := insecure.NewCredentials()
	if scheme == "https" || scheme == "" && config != nil {
		creds = credentials.NewTLS(config)
	}
	target := "passthrough:///" + strings.TrimSuffix(address, "/")
	if scheme == "unix" {
		target = "unix:" + address
	}
	options = append(options, grpc.WithTransportCredentials(withoutLinger{creds}), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	conn, err := grpc.NewClient(target, options...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", server, err)
	}
	return &Conn{ClientConn: conn}, nil
}

// withoutLinger lets a closed connection drop what it has not delivered. Otherwise the system would send a failed
// request for minutes, and the etcd would apply it when the network is back. A dialer would have to replace gRPC's.
type withoutLinger struct {
	credentials.TransportCredentials
}

// ClientHandshake implements credentials.TransportCredentials.
func (w withoutLinger) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if tcp, is := conn.(*net.TCPConn); is {
		_ = tcp.SetLinger(0) // It fails only if the connection has ended.
	}
	return w.TransportCredentials.ClientHandshake(ctx, name, conn)
}

// Clone implements credentials.TransportCredentials.
func (w withoutLinger) Clone() credentials.TransportCredentials {
	return withoutLinger{w.TransportCredentials.Clone()}
}

// Login logs a user in. Later requests are made as this user.
func (c *Conn) Login(ctx context.Context, user, password string) error {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	r, err := pb.NewAuthClient(c).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	if err == nil {
		c.token.Store(r.Token)
	}
	return err
}

// Context returns a context for calls that need a leader.
func (c *Conn) Context(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(c.LocalContext(ctx), rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
}

// LocalContext returns a context for calls that the server may answer without a leader.
func (c *Conn) LocalContext(ctx context.Context) context.Context {
	if token, _ := c.token.Load().(string); token != "" {
		return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	return ctx
}

// Request calls fn with a context for one request.
func (c *Conn) Request(ctx context.Context, fn func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(c.Context(ctx), RequestTimeout)
	defer cancel()
	return fn(ctx)
}

// LoginLike logs in the user of another connection to the same etcd.
func (c *Conn) LoginLike(other *Conn) {
	if token, is := other.token.Load().(string); is {
		c.token.Store(token)
	}
}
