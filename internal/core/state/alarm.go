package state

import (
	"slices"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Alarm is one alarm that is on (rpc.proto, AlarmMember).
type Alarm struct {
	// Member is the member for which it was raised; 0 for none.
	Member uint64
	Type   command.AlarmType
}

// alarmsMax is how many alarms may be on when a client raises another one, from feature level 4 on. A cluster needs two
// for each member. But etcd lets every client raise alarms for members that do not exist, and each write goes through
// all of them. Alarms that members raise themselves are not limited.
const alarmsMax = 1024

// alarmTable has the alarms that are on, sorted by member and type. There are few, so a slice is enough.
type alarmTable struct {
	list []Alarm
}

// AlarmResult answers an Alarm.
type AlarmResult struct {
	// Alarms is the alarm that was raised, was on already, or was cleared; empty if there was
	// none to clear.
	Alarms []Alarm
}

// find returns the index where a is or belongs, and whether it is there.
func (t *alarmTable) find(a Alarm) (int, bool) {
	return slices.BinarySearchFunc(t.list, a, func(x, y Alarm) int {
		switch {
		case x.Member != y.Member && x.Member < y.Member, x.Member == y.Member && x.Type < y.Type:
			return -1
		case x == y:
			return 0
		default:
			return 1
		}
	})
}

// active says whether an alarm of the type is on for any member.
func (t *alarmTable) active(typ command.AlarmType) bool {
	for _, a := range t.list {
		if a.Type == typ {
			return true
		}
	}
	return false
}

// raise turns an alarm on. The list is replaced, never changed, because views use it.
func (t *alarmTable) raise(a Alarm) {
	if i, on := t.find(a); !on {
		t.list = slices.Insert(slices.Clone(t.list), i, a)
	}
}

// clear turns an alarm off and says whether it was on.
func (t *alarmTable) clear(a Alarm) bool {
	i, on := t.find(a)
	if on {
		t.list = slices.Delete(slices.Clone(t.list), i, i+1)
	}
	return on
}

// isBlockable reports whether alarms refuse commands of this kind, as in etcd: CORRUPT refuses all of them, and NOSPACE
// those that need space (checkQuota). What ends an alarm is never refused.
func isBlockable(k command.Kind) bool {
	return k < command.KindAlarm || k == command.KindEdit || k == command.KindForget
}

// alarm raises or clears one alarm, as etcd does. Raising an alarm that is on returns it again. Clearing one that is
// off returns nothing. Raising the type NONE does nothing.
func (m *Machine) alarm(c *command.Alarm) (Code, any) {
	a := Alarm{Member: c.Member, Type: c.Alarm}
	res := &AlarmResult{}
	switch {
	case c.Action == command.AlarmActivate && a.Type != command.AlarmNone:
		if _, on := m.alarms.find(a); !on && len(m.alarms.list) >= alarmsMax &&
			m.level >= command.LevelCommandBounds && m.cmd.caller.Protocol != command.Internal {
			return TooManyAlarms, nil
		}
		m.alarms.raise(a)
		res.Alarms = []Alarm{a}
	case c.Action == command.AlarmDeactivate && m.alarms.clear(a):
		res.Alarms = []Alarm{a}
	}
	return OK, res
}
