package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// OpenBackup opens a backup for reading. It returns the options of an HTTP API that answers like a member with these
// data. There is no login, because the user has the whole file anyway. notes say what the user should know about the
// backup. It implements cli.Program.OpenBackup.
func OpenBackup(from config.Backup) (o admin.Options, notes []string, err error) {
	m, notes, err := boot.ReadBackup(from)
	if errors.Is(err, etcdfile.ErrNoHash) { // The database file of an etcd has no hash. It is good enough for reading.
		from.SkipHashCheck = true
		m, notes, err = boot.ReadBackup(from)
	}
	if errors.Is(err, vfs.ErrLocked) {
		err = fmt.Errorf("a member runs with these data (%w): ask the cluster, without a backup", vfs.ErrLocked)
	}
	if err != nil {
		return o, nil, err
	}
	switch end := m.View().Time(); {
	case end == 0 && from.RestoresChange:
		return o, nil, errors.New("it has no numbers of changes for --before: for an etcd, give --rev with the revision before the change")
	case from.Target.TimeMS <= end || boot.HasSeries(from.Path):
	case end == 0:
		return o, nil, errors.New("it has no times, so --at cannot choose a moment: leave that out to get its last state")
	default:
		notes = append(notes, fmt.Sprintf("the backup ends before %s: later changes are missing", from.Target))
	}
	b := openedBackup{apply.NewStore(m, nil, cluster.RandomID())}
	b.SetAwaited(follow.AwaitedInBackup) // A restore of these data would delete everything.
	return admin.Options{Cluster: b, Data: b, Leases: b, Open: true}, notes, nil
}

// openedBackup is the data of a member that does not run. It implements admin.Data, admin.Cluster and admin.Leases.
type openedBackup struct{ *apply.Store }

var errBackup = errors.New("this is a backup: it can only be read")

// ReadIndex implements admin.Data. There are no newer data.
func (openedBackup) ReadIndex(context.Context) error { return nil }

// Propose implements admin.Data.
func (openedBackup) Propose(context.Context, command.Caller, command.Command) (state.Result, error) {
	return state.Result{}, errBackup
}

// Describe implements admin.Cluster.
func (b openedBackup) Describe() (out api.Members) {
	b.Read(func(v state.View) { out.Members, out.Level = shownMembers(v), v.Level() })
	return out
}

// MayManage implements admin.Cluster.
func (openedBackup) MayManage(command.Caller) state.Code { return state.OK }

// ChangeMembers implements admin.Cluster.
func (openedBackup) ChangeMembers(context.Context, command.Caller, []command.MemberChange) (state.Result, error) {
	return state.Result{}, errBackup
}

// MoveLeader implements admin.Cluster.
func (openedBackup) MoveLeader(context.Context, uint64) error { return errBackup }

// Save implements admin.Cluster.
func (openedBackup) Save(context.Context, command.Caller) (*admin.Backup, error) {
	return nil, errBackup
}

// Connections implements admin.Leases. There are no clients.
func (openedBackup) Connections() map[int64]admin.Connection { return nil }

// TimesLeft implements admin.Leases. There is no leader that counts down.
func (openedBackup) TimesLeft(context.Context, []int64) ([]int64, error) { return nil, errBackup }

// KeepAlive implements admin.Leases.
func (openedBackup) KeepAlive(context.Context, command.Caller, []int64) ([]bool, error) {
	return nil, errBackup
}

// TryGrant implements admin.Leases.
func (openedBackup) TryGrant(context.Context, command.Caller, *command.LeaseGrant, func(state.Result, error)) error {
	return errBackup
}

// Subscribe implements admin.Leases. There are no new changes.
func (openedBackup) Subscribe(func(state.Publication)) (cancel func()) { return func() {} }
