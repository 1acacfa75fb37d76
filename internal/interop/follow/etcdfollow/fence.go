package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
)

var errFenced = errors.New("the etcd takes no writes because of an alarm CORRUPT that this cluster has not raised: another okapi has replaced it and has " +
	"newer keys, or it is damaged. See etcdctl alarm list")

// stopWrites raises an alarm.
func (s *etcdSource) stopWrites(ctx context.Context, f follow.Fence) error {
	if _, err := s.alarm(ctx, pb.AlarmRequest_ACTIVATE, f); err != nil {
		return fmt.Errorf("stop the writes at the etcd: %w", err)
	}
	return nil
}

// allowWrites ends the alarms that match, and returns the others.
func (s *etcdSource) allowWrites(ctx context.Context, matches func(follow.Fence) bool) (others []follow.Fence, err error) {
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
func (s *etcdSource) refuseAlarms(ctx context.Context, matches func(follow.Fence) bool) error {
	all, err := s.alarm(ctx, pb.AlarmRequest_GET, 0)
	if slices.ContainsFunc(all, matches) {
		return errFenced
	}
	return err
}

func (s *etcdSource) alarm(ctx context.Context, action pb.AlarmRequest_AlarmAction, f follow.Fence) (all []follow.Fence, err error) {
	err = s.Request(ctx, func(ctx context.Context) error {
		r, err := pb.NewMaintenanceClient(s).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: uint64(f), Alarm: pb.AlarmType_CORRUPT})
		for _, a := range r.GetAlarms() {
			if a.Alarm == pb.AlarmType_CORRUPT {
				all = append(all, follow.Fence(a.MemberID))
			}
		}
		return err
	})
	return all, shorten(err)
}

func hasNoSpace(status *pb.StatusResponse) bool {
	return strings.Contains(strings.Join(status.GetErrors(), ""), pb.AlarmType_NOSPACE.String())
}

// noteAlarms stores the alarms of the followed etcd. It returns the etcd's status, or nil. Only a status with errors is
// worth a list of alarms, which the etcd logs.
func (f *Follower) noteAlarms(ctx context.Context, source *etcdSource) (*pb.StatusResponse, error) {
	status, err := source.status(ctx)
	if err == nil {
		f.setStatus(func(s *Status) { s.NoSpace = hasNoSpace(status) })
	}
	own := f.Status()
	if err != nil || len(status.Errors) > 0 || own.Server != "" && own.Problem != "" || f.o.Records.Load().ReplacedByOther {
		err = f.checkFence(ctx, source)
	}
	return status, err
}

// checkFence notes whether others have stopped the writes at the followed etcd. It also ends an alarm that a former
// leader has raised after its Attempt was settled.
func (f *Follower) checkFence(ctx context.Context, source *etcdSource) error {
	var last follow.Attempt
	follows := false
	f.o.Member.Read(func(v state.View) {
		r, _ := f.o.Records.In(v)
		last, follows = r.Cutover, f.phase(v) == command.Following
	})
	others, err := source.allowWrites(ctx, func(alarm follow.Fence) bool { return follows && !last.Running && last.Fence.Covers(alarm) })
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, f.o.Records.Load().Cutover.Fence.Covers)
	f.setStatus(func(s *Status) {
		if s.Server == "" { // The status says why the copy stands still.
			return
		}
		if s.Problem = ""; len(others) > 0 {
			s.Problem = errFenced.Error()
		}
	})
	return f.o.Records.Set(ctx, func(r *follow.Record) { r.ReplacedByOther = slices.ContainsFunc(others, follow.Fence.IsMarked) })
}
