package foreign

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
)

// etcd implements admin.ForeignData and admin.ForeignServers for an etcd.
type etcd struct {
	options        Options
	user, password string
	conns          []*etcdclient.Conn // one for each of options.Servers
	cluster        atomic.Uint64      // its id; 0 before the first read

	mu sync.Mutex
	// current is the connection for requests; nil if a server must be chosen. leaderless says that none has a leader.
	current              *etcdclient.Conn
	loggedIn, leaderless bool
}

// OpenEtcd connects to an etcd. It returns nil if no server speaks its protocol.
func OpenEtcd(ctx context.Context, o Options) (*Cluster, error) {
	e := &etcd{options: o}
	e.user, e.password, _ = strings.Cut(o.User, ":")
	for _, server := range o.Servers {
		conn, err := dialEtcd(server)
		if err != nil {
			e.close()
			return nil, err
		}
		e.conns = append(e.conns, conn)
	}
	if err := e.chooseServer(ctx); err != nil {
		e.close()
		if isUnreachable(err) || status.Code(err) == codes.Unimplemented { // It has answered HTTP, and does not speak gRPC.
			return nil, nil
		}
		return nil, apiError(err, api.Name{})
	}
	return &Cluster{Foreign: admin.Foreign{ForeignData: e, ForeignServers: e, History: e, Backup: e.backup}, Close: e.close}, nil
}

func dialEtcd(s Server) (*etcdclient.Conn, error) {
	if s.Network == "unix" {
		return etcdclient.Dial("unix://"+s.Address, s.TLS)
	}
	return etcdclient.Dial(s.Address, s.TLS)
}

func (e *etcd) close() {
	for _, conn := range e.conns {
		_ = conn.Close() // Pending requests end with an error.
	}
}
