package follow

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// EtcdCheck is what okapi finds at an etcd that it may follow.
type EtcdCheck struct {
	Server, Version string
	Revision        int64
	// Bytes is the size of the database, and InTree how many keys are below the prefix of okapi's znodes.
	Bytes, InTree int64
	// HasUsers says that clients must log in.
	HasUsers bool
	Rehearsal
}

// CheckEtcd looks at an etcd, and changes nothing there. The error says why okapi cannot follow it.
func CheckEtcd(ctx context.Context, servers *EtcdServers, treePrefix string) (found EtcdCheck, err error) {
	source, revision, err := connectEtcd(ctx, servers)
	if err != nil {
		return found, err
	}
	defer source.close()
	found = EtcdCheck{Server: source.server, Revision: revision}
	err = source.Request(ctx, func(ctx context.Context) error {
		status, err := pb.NewMaintenanceClient(source).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		found.Version, found.Bytes = status.Version, status.DbSize
		if treePrefix != "" {
			from, to := treePrefix+"/", treePrefix+"0" // '0' follows '/'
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
	return found, source.refuseAlarms(ctx, func(fence) bool { return true })
}
