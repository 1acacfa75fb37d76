package etcdfollow

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/interop/etcdclient"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

// Check is what okapi finds at an etcd that it may follow.
type Check struct {
	Server, Version string
	Revision        int64
	// Bytes is the size of the database, and InTree how many keys begin with the prefix of okapi's znodes.
	Bytes, InTree int64
	// HasUsers says that clients must log in.
	HasUsers bool
	follow.Rehearsal
}

// CheckServers looks at an etcd, and changes nothing there. The error says why okapi cannot follow it.
func CheckServers(ctx context.Context, servers *Servers, treePrefix string) (found Check, err error) {
	source, revision, err := connectEtcd(ctx, servers)
	if err != nil {
		return found, err
	}
	defer source.close()
	found = Check{Server: source.server, Revision: revision}
	err = source.Request(ctx, func(ctx context.Context) error {
		status, err := pb.NewMaintenanceClient(source).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		found.Version, found.Bytes = status.Version, status.DbSize
		if treePrefix != "" {
			from, to := treePrefix, etcdclient.PrefixEnd(treePrefix)
			r, err := pb.NewKVClient(source).Range(ctx, &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), CountOnly: true, Serializable: true})
			if err != nil {
				return err
			}
			found.InTree = r.Count
		}
		_, found.HasUsers, _ = source.authStatus(ctx) // Without the role root, earlier requests fail.
		return nil
	})
	if err != nil {
		return found, shorten(err)
	}
	if found.Rehearsal, err = source.rehearse(ctx, 0); err != nil {
		return found, err
	}
	return found, source.refuseAlarms(ctx, func(follow.Fence) bool { return true })
}
