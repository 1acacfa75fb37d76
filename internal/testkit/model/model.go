package model

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Model is the whole state that clients can see. It is not safe for concurrent use.
type Model struct {
	settings command.Settings
	booted   bool

	index, term uint64
	// timeMS is the leader's clock. steadyMS is the time by which ages are measured; see setTime.
	timeMS, steadyMS int64
	revision, zxid   int64

	keys  space[key]
	nodes space[node]

	leases     map[int64]*lease
	alarms     map[state.Alarm]bool
	membership membership
	// phase says whether the cluster follows a ZooKeeper. granted is how many leases it has granted meanwhile.
	// servers is the number of its servers, also when the cluster has replaced it.
	granted uint64
	servers int
	phase   command.FollowPhase
	// takesOver says that the cluster is about to replace the ZooKeeper.
	takesOver bool
	// firstCopy says that the tree is being copied for the first time.
	firstCopy bool
	authData  authData
	etcd      followedEtcd
	// notes has the last NoteSource for each source, with the version after it.
	notes [2]command.NoteSource

	// compacted is the floor of the plain keys, or -1 if there is none.
	compacted int64
	// floorMarks has earlier revisions with their times, in order. treeFloor is the revision below which the history of
	// the tree is unreadable. See floor.go.
	floorMarks []floorMark
	treeFloor  int64

	// lastACLs has the last ACL of each deleted node, by its path and by lifeOf.
	lastACLs map[string][]command.ACL

	// openedSession has the session that the current command has opened. It stays open if the command fails.
	openedSession []state.LeaseChange
	// current is the command that is being applied. It is empty between commands.
	current *step
}

// step is what the current command has done so far.
type step struct {
	// rev and zxid are the revision and zxid of its writes.
	rev, zxid int64
	// wroteKey says that the command changes the revision.
	wroteKey bool
	// holds says that it is an edit that keeps containers from ending, except the parents of a plain delete.
	holds, deletesAsClient bool
	// wroteConfig says that a change of members has changed /zookeeper/config, which uses a zxid.
	wroteConfig bool
	// deletedParents are deleted nodes that still have children. These must be deleted by the end of the command.
	deletedParents map[string]bool
	// lastACLs is like Model.lastACLs, for the nodes that this command has deleted.
	lastACLs map[string][]command.ACL
	// parentBytes is the size of the missing ancestors that it has created.
	parentBytes int
	events      []state.Event
	changes     []state.LeaseChange
	// atEnd has the changes of everything that has no versions. They are made only if the command succeeds.
	atEnd []func()
}

// New returns the model of a new cluster with these members. The only command that it accepts at first is Bootstrap.
func New(founders ...state.Member) *Model {
	m := &Model{
		revision: 1, compacted: -1, treeFloor: -1,
		keys: newSpace[key](), nodes: newSpace[node](),
		current:  &step{},
		lastACLs: map[string][]command.ACL{},
		leases:   map[int64]*lease{}, alarms: map[state.Alarm]bool{}, membership: newMembership(founders), authData: newAuthData(),
	}
	for path, n := range firstNodes() {
		m.nodes.live[path] = n
	}
	if len(founders) > 1 && founders[0].Number > 0 {
		m.nodes.live[configPath].data = m.membership.config(0)
	}
	return m
}

// Apply applies one entry and returns the expected output. Entries must come in the order of their indexes. Results
// have no Detail, and neither they nor the events have a Seq. The commands of one entry can also be applied one by one,
// with the same index.
func (m *Model) Apply(index, term uint64, timeMS int64, ps []command.Proposal) state.Output {
	if index != m.index {
		m.index = index
		m.setTime(timeMS)
	}
	if term > m.term {
		m.term = term
		if !m.follows() {
			m.zxid = (m.zxid>>32 + 1) << 32
		}
	}
	var out state.Output
	for i := range ps {
		result, done := m.applyOne(&ps[i])
		out.Results = append(out.Results, result)
		out.Leases, m.openedSession = append(out.Leases, m.openedSession...), nil
		if done != nil {
			out.Events = append(out.Events, done.events...)
			out.Leases = append(out.Leases, done.changes...)
		}
	}
	m.moveTreeFloor()
	return out
}

// setTime sets the time of an entry; 0 means no time. Znodes get their dates from the leader's clock, like ZooKeeper's
// (DataTree.createNode, setData), and this clock can be set back. But a TTL must last its full time anyway. So while
// the clock is behind its highest value, steady time continues by the progress of the clock. On feature levels 1 and 2,
// time stands still until then.
func (m *Model) setTime(timeMS int64) {
	switch {
	case timeMS >= m.steadyMS:
		m.steadyMS = timeMS
	case m.membership.level < command.LevelLongHistory || timeMS == 0:
		return
	default:
		m.steadyMS += max(0, timeMS-m.timeMS)
	}
	m.timeMS = timeMS
}

// Revision returns etcd's current revision.
func (m *Model) Revision() int64 { return m.revision }

// Zxid returns the current zxid.
func (m *Model) Zxid() int64 { return m.zxid }

// applyOne applies one command. The returned step is nil if the command was refused.
func (m *Model) applyOne(p *command.Proposal) (state.Result, *step) {
	if code := m.checkCaller(p); code != state.OK {
		return m.result(code, nil), nil
	}
	defer func() { m.current = &step{} }()
	m.current = &step{rev: m.revision + 1, zxid: m.zxid + 1, deletedParents: map[string]bool{}, lastACLs: map[string][]command.ACL{}}
	if m.follows() {
		m.current.zxid = m.zxid
	}
	if m.followsEtcd() {
		m.current.rev = m.revision
	}
	body, code := m.execute(&p.Caller, p.Command)
	if code == state.OK {
		code = m.finish(p.Command)
	}
	if code != state.OK {
		if _, failed := body.(*state.MultiResult); !failed {
			body = nil
		}
	}
	if _, replay := p.Command.(*command.Replay); replay && code != state.OK {
		m.current.zxid = m.zxid
	}
	if numbered(p.Command) && code != state.Stale || m.current.wroteConfig {
		m.zxid = m.current.zxid
	}
	if code != state.OK {
		m.keys.undo()
		m.nodes.undo()
		return m.result(code, body), nil
	}
	if m.current.wroteKey {
		m.revision = m.current.rev
	}
	for _, fn := range m.current.atEnd {
		fn()
	}
	m.keys.commit(m.revision)
	m.nodes.commit(m.revision)
	return m.result(code, body), m.current
}

func (m *Model) result(code state.Code, body any) state.Result {
	return state.Result{Code: code, Revision: m.revision, Zxid: m.zxid, Time: m.timeMS, Body: body}
}

// checkCaller returns whether a command may run at all. A command that is refused here changes nothing.
func (m *Model) checkCaller(p *command.Proposal) state.Code {
	if _, ok := p.Command.(*command.Bootstrap); ok {
		return state.OK
	}
	if !m.booted {
		return state.NotBootstrapped
	}
	if p.Caller.Protocol == command.ZooKeeper && m.follows() {
		return state.FollowsZooKeeper
	}
	if p.Caller.Protocol != command.ZooKeeper || p.Caller.Session == 0 {
		return state.OK
	}
	m.openWith(&p.Caller)
	s := m.session(p.Caller.Session)
	switch {
	case s == nil:
		return state.SessionExpired
	case p.Caller.Generation != s.generation:
		return state.SessionMoved
	case p.Caller.Sequence != s.sequence+1:
		return state.SequenceGap
	}
	s.sequence++
	return state.OK
}

// numbered returns whether a command uses a zxid, even if it fails.
func numbered(c command.Command) bool {
	switch c.Kind() {
	case command.KindBootstrap, command.KindAttachSession, command.KindLeaseGrant,
		command.KindCompact, command.KindAlarm, command.KindSetAuth, command.KindChangeUser, command.KindChangeRole, command.KindPublishMember,
		command.KindRenumber, command.KindChangeMembers, command.KindSetLevel, command.KindDeclare,
		command.KindFollow, command.KindFollowEtcd, command.KindNoteSource, command.KindForget:
		return false
	default:
		return true
	}
}

// checkCommand makes the checks that all kinds of commands have in common.
func (m *Model) checkCommand(c *command.Caller, cmd command.Command) state.Code {
	alarmed := m.alarmed(cmd)
	if alarmed == state.Corrupt {
		return alarmed
	}
	if code := m.authorize(c, cmd); code != state.OK {
		return code
	}
	if m.followsEtcd() && c.Protocol != command.Internal && (m.usesKeys(cmd) || m.changesCopiedUsers(cmd)) {
		return state.FollowsEtcd
	}
	return alarmed
}

// execute applies a command, except for what is decided at its end.
func (m *Model) execute(c *command.Caller, cmd command.Command) (any, state.Code) {
	if code := m.checkCommand(c, cmd); code != state.OK {
		return nil, code
	}
	switch cmd := cmd.(type) {
	case *command.Put, *command.DeleteRange:
		return m.txnOp(c, cmd)
	case *command.Txn:
		return m.txn(c, cmd)
	case *command.Compact:
		return nil, m.compact(cmd)
	case *command.LeaseGrant:
		return m.grant(cmd)
	case *command.LeaseRevoke:
		return nil, m.revoke(c, cmd)
	case *command.Alarm:
		return m.alarm(cmd)
	case *command.SetAuth:
		return nil, m.setAuth(cmd)
	case *command.ChangeUser:
		return nil, m.changeUser(cmd)
	case *command.ChangeRole:
		return nil, m.changeRole(cmd)
	case *command.Create, *command.Delete, *command.DeleteTree, *command.SetData, *command.SetACL, *command.Check:
		return m.znodeOp(c, cmd)
	case *command.Multi:
		return m.multi(c, cmd)
	case *command.OpenSession:
		return m.open(cmd)
	case *command.AttachSession:
		return m.attach(cmd)
	case *command.CloseSession:
		return nil, m.closeSession(c.Session)
	case *command.Expire:
		return nil, m.expire(cmd)
	case *command.Reap:
		return nil, m.reap(cmd)
	case *command.Bootstrap:
		return nil, m.bootstrap(cmd)
	case *command.PublishMember:
		return nil, m.publishMember(cmd)
	case *command.ChangeMembers:
		return nil, m.changeMembers(c, cmd)
	case *command.NoteSource:
		return nil, m.noteSource(cmd)
	case *command.Renumber:
		return nil, m.renumber(cmd)
	case *command.Declare:
		return nil, m.declare(cmd)
	case *command.Edit:
		return nil, m.edit(c, cmd)
	case *command.Forget:
		return nil, m.endHistory(cmd)
	case *command.Follow:
		return nil, m.follow(cmd)
	case *command.Replay:
		return nil, m.replay(cmd)
	case *command.FollowEtcd, *command.ReplayKeys:
		return nil, m.copyKeys(cmd)
	case *command.SetLevel:
		m.current.atEnd = append(m.current.atEnd, func() { m.membership.level = max(m.membership.level, cmd.Level) })
		return nil, state.OK
	default:
		return nil, state.Unimplemented
	}
}

// bootstrap stores the settings and the names of the first members, once.
func (m *Model) bootstrap(c *command.Bootstrap) state.Code {
	if !m.booted {
		m.current.atEnd = append(m.current.atEnd, func() { m.settings, m.booted = c.Settings, true })
		m.nameFounders(c.Founders)
	}
	return state.OK
}
