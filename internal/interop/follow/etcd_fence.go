package follow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// fence stops all writes at an etcd, by its alarm CORRUPT. Reads and watches go on. An alarm has a member id, which
// etcd does not check. okapi puts three numbers there: a mark, a random number of its cluster, and a counter.
//
// So a cluster tells its own alarm from that of another okapi, and from real corruption. And a late request of a former
// leader cannot end the alarm of a later Attempt.
type fence uint64

const (
	fenceMark       = 0x6f6b // "ok"
	fenceMarkShift  = 48
	fenceOwnerShift = 20
)

var errFenced = errors.New("the etcd takes no writes because of an alarm CORRUPT that this cluster has not raised: another okapi has replaced it and has " +
	"newer keys, or it is damaged. See etcdctl alarm list")

func (f fence) next() fence {
	if f == 0 {
		f = fenceMark<<fenceMarkShift | rand.N[fence](1<<(fenceMarkShift-fenceOwnerShift))<<fenceOwnerShift
	}
	return f + 1
}

// unmarked returns a fence that an undo can end without a Record, like that of an earlier release.
func (f fence) unmarked() fence { return f &^ (fenceMark << fenceMarkShift) }

// isForeign reports whether another cluster, an earlier release or the etcd itself has raised an alarm.
func (f fence) isForeign(alarm fence) bool {
	return f == 0 || alarm>>fenceOwnerShift != f>>fenceOwnerShift
}

// covers reports whether an alarm is this fence, or an earlier one of this cluster.
func (f fence) covers(alarm fence) bool { return !f.isForeign(alarm) && alarm <= f }

// isMarked reports whether some okapi has raised this alarm. Earlier releases use the id of a member of the etcd.
func (f fence) isMarked() bool { return f>>fenceMarkShift == fenceMark }

// stopWrites raises an alarm.
func (s *etcdSource) stopWrites(ctx context.Context, f fence) error {
	if _, err := s.alarm(ctx, pb.AlarmRequest_ACTIVATE, f); err != nil {
		return fmt.Errorf("stop the writes at the etcd: %w", err)
	}
	return nil
}

// allowWrites ends the alarms that match, and returns the others.
func (s *etcdSource) allowWrites(ctx context.Context, matches func(fence) bool) (others []fence, err error) {
	all, err := s.alarm(ctx, pb.AlarmRequest_GET, 0)
	for _, one := range all {
		if matches(one) && err == nil {
			_, err = s.alarm(ctx, pb.AlarmRequest_DEACTIVATE, one)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("let the etcd take writes: %w", err)
	}
	return slices.DeleteFunc(all, matches), nil
}

// refuseAlarms returns errFenced if an alarm matches.
func (s *etcdSource) refuseAlarms(ctx context.Context, matches func(fence) bool) error {
	all, err := s.alarm(ctx, pb.AlarmRequest_GET, 0)
	if slices.ContainsFunc(all, matches) {
		return errFenced
	}
	return err
}

func (s *etcdSource) alarm(ctx context.Context, action pb.AlarmRequest_AlarmAction, f fence) (all []fence, err error) {
	err = s.Request(ctx, func(ctx context.Context) error {
		r, err := pb.NewMaintenanceClient(s).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: uint64(f), Alarm: pb.AlarmType_CORRUPT})
		for _, a := range r.GetAlarms() {
			if a.Alarm == pb.AlarmType_CORRUPT {
				all = append(all, fence(a.MemberID))
			}
		}
		return err
	})
	return all, shorten(err)
}

// checkFence notes whether others have stopped the writes at the followed etcd. It also ends an alarm that a former
// leader has raised after its Attempt was settled.
func (f *EtcdFollower) checkFence(ctx context.Context, source *etcdSource) error {
	var last Attempt
	follows := false
	f.o.Member.Read(func(v state.View) {
		r, _ := f.o.Records.in(v)
		last, follows = r.Cutover, f.phase(v) == command.Following
	})
	others, err := source.allowWrites(ctx, func(alarm fence) bool { return follows && !last.Running && last.Fence.covers(alarm) })
	if own := f.o.Records.Load().Cutover.Fence; err == nil {
		f.setStatus(func(s *EtcdStatus) {
			if s.Problem = ""; slices.ContainsFunc(others, own.isForeign) {
				s.Problem = errFenced.Error()
			}
		})
	}
	return err
}
