package etcdfollow

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

// The types of the events in a spool with what an etcd has sent.
const (
	// etcdWatched has a pb.WatchResponse.
	etcdWatched int32 = 1
	// etcdRevision has the newest revision as its number.
	etcdRevision int32 = 2
	// etcdLeases has a pb.LeaseLeasesResponse.
	etcdLeases int32 = 3
	// etcdCompacted has the revision of a compaction as its number.
	etcdCompacted int32 = 4
)

// readWatch watches all keys from a revision on, and adds everything to the spool. It returns why the watch has ended.
func readWatch(ctx context.Context, source *etcdSource, from int64, waiting *follow.Spool) error {
	stream, err := source.WatchAll(ctx, from)
	for err == nil {
		var r *pb.WatchResponse
		if r, err = stream.Recv(); err == nil {
			if err := addMessage(waiting, etcdWatched, r); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("watch the etcd: %w", shorten(err))
}

func addMessage(waiting *follow.Spool, kind int32, m proto.Message) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return waiting.Add(follow.SpoolEvent{Type: kind, Data: b})
}

const (
	// revisionInterval is the time between two looks at the revision of the etcd.
	revisionInterval = time.Second
	// leasesEvery is after how many of these looks the leases and the last compaction are read too.
	leasesEvery = 5
)

// pollEtcd asks for what a watch does not tell: the newest revision, which leases exist, and compactions. It returns
// why it has ended.
func pollEtcd(ctx context.Context, source *etcdSource, waiting *follow.Spool) error {
	cluster, last, compacted := source.cluster, int64(0), int64(0)
	for n := 0; ; n++ {
		revision, err := source.revision(ctx)
		switch {
		case err != nil:
			return shorten(err)
		case source.cluster != cluster, revision < last:
			return errOtherEtcd
		}
		last = revision
		if err := waiting.Add(follow.SpoolEvent{Type: etcdRevision, Position: revision}); err != nil {
			return err
		}
		if n%leasesEvery == 0 {
			list, err := source.Leases(ctx)
			if err == nil {
				err = addMessage(waiting, etcdLeases, list)
			}
			if err == nil {
				compacted, err = source.Compacted(ctx, compacted)
			}
			if err == nil && compacted > 0 {
				err = waiting.Add(follow.SpoolEvent{Type: etcdCompacted, Position: compacted})
			}
			if err != nil {
				return err
			}
		}
		if !wait.Sleep(ctx, revisionInterval) {
			return ctx.Err()
		}
	}
}
