package state

import "github.com/okapi-kv/okapi/internal/core/command"

// View is the state after one whole command. It is a small value that refers to the machine. Its keys and znodes stay
// the same while later commands are applied, as long as its sequence number is pinned. Sessions, leases, alarms and
// sizes have no history: a View shows the present ones.
//
// Many readers may use a View at once, but not while the machine runs. Apply lets readers run when it calls its yield.
// A reader lets Apply go on when the View calls Yield.
type View struct {
	// Yield, if set, is called between the steps of a long read: see Bounds. The machine may run then.
	Yield func()
	// Aside, if set, runs work while the machine may run. It is for work that is too long for a step, on data that
	// nobody else uses. The work may call Yield, which then only lets other goroutines run.
	Aside func(work func())
	// Stop, if set, lets Yield end a Range or a read-only Txn, by setting it to the code that this is to return.
	Stop *Code
	// Awaited makes data count as incomplete. It comes from flags, so no command sees it.
	Awaited Awaited

	m                    *Machine
	seq                  uint64
	revision, zxid, time int64
	term, index          uint64
	txn                  bool   // it shows the command that is being applied, for a txn
	isOld                bool   // see Browser.At
	began                uint64 // see Browser.Continuing
	// today is set for a state of the past that another machine has: see Browser.Past.
	today    *View
	removals Removals // of such a state
}

// latest returns the machine that has the users and access lists of today.
func (v *View) latest() *Machine {
	if v.today != nil {
		return v.today.m
	}
	return v.m
}

// View returns the state after the last whole command.
func (m *Machine) View() View { return m.head }

// txnView returns the state in the middle of the present command, for the operations of a txn.
func (m *Machine) txnView() View {
	v := m.head
	v.Yield, v.seq, v.revision, v.txn = m.steps.yield, m.seq, m.txnRevision(), true
	return v
}

// txnRevision returns the revision as the operations of a txn see it. It moves with the first write.
func (m *Machine) txnRevision() int64 {
	if m.cmd.wroteKey {
		return m.cmd.rev
	}
	return m.revision
}

// Index returns the index and term of the last entry that was applied.
func (m *Machine) Index() (index, term uint64) { return m.index, m.term }

// Revision returns etcd's revision, 1 in an empty store.
func (v View) Revision() int64 { return v.revision }

// Zxid returns ZooKeeper's transaction id of the last numbered command.
func (v View) Zxid() int64 { return v.zxid }

// Seq returns the sequence number of the view.
func (v View) Seq() uint64 { return v.seq }

// Index returns the index of the last entry that is wholly in the view. The term is that of the entry of the last
// command.
func (v View) Index() (index, term uint64) { return v.index, v.term }

// TreeAt returns a view of the tree after an earlier command. seq and zxid are those of the command's Result. It
// returns false if what the view needs may have been freed.
func (v View) TreeAt(seq uint64, zxid int64) (View, bool) {
	v.seq, v.zxid = seq, zxid
	return v, treeOf(v.m).CanRead(seq)
}

// Time returns the time of the state, in milliseconds since the Unix epoch.
func (v View) Time() int64 { return v.time }

// CompactRevision returns the lowest revision at which plain keys can be read; -1 if nothing was ever compacted.
func (v View) CompactRevision() int64 { return v.m.compacted }

// Settings returns the settings of the cluster; false if it has none yet.
func (v View) Settings() (command.Settings, bool) { return v.m.settings, v.m.bootstrapped }

// Range answers etcd's Range in res, which is overwritten; the memory of its KVs is reused. The revision for the header
// is that of the view, whatever revision was read. After a refusal, ignore res.
func (v View) Range(c *command.Caller, r *command.Range, res *RangeResult) Code {
	*res = RangeResult{KVs: res.KVs[:0]}
	if code := v.authorizeRead(c, r); code != OK {
		return code
	}
	if v.readsIncomplete(c, r) {
		return Incomplete
	}
	_, code := v.fetch(c, r, res)
	return code
}

// Txn answers an etcd Txn whose operations are all Range, or again such a Txn. For others it returns BadArguments: they
// are commands, and go through the log.
func (v View) Txn(c *command.Caller, t *command.Txn) (*TxnResult, Code) {
	if code := v.authorizeRead(c, t); code != OK {
		return nil, code
	}
	if v.readsIncomplete(c, t) {
		return nil, Incomplete
	}
	p := v.stepper()
	run := txnRun{before: v, caller: c, steps: &p}
	return run.do(t)
}

// Alarms returns the alarms that are on, by member and type. The slice must not be changed.
func (v View) Alarms() []Alarm { return v.m.alarms.list }

// HasAlarm reports whether an alarm of the type is on for any member.
func (v View) HasAlarm(typ command.AlarmType) bool { return v.m.alarms.active(typ) }
