package remote

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// ZooKeeperRequest returns a command as a request of ZooKeeper's protocol; false if that has none.
func ZooKeeperRequest(c command.Command) (op jute.OpCode, record []byte, known bool) {
	switch c := c.(type) {
	case *command.OpenSession:
		return jute.OpCreateSession, jute.AppendInt32(nil, c.Timeout), true
	case *command.CloseSession:
		return jute.OpCloseSession, nil, true
	case *command.Create:
		create := jute.CreateRequest{Path: c.Path, Data: c.Data, ACL: wireACL(c.ACL), Flags: c.Flags}
		switch {
		case c.IfMissing:
			return 0, nil, false
		case c.TTL != command.NoTTL:
			return jute.OpCreateTTL, (&jute.CreateTTLRequest{CreateRequest: create, TTL: c.TTL}).Append(nil), true
		case c.Flags == command.FlagContainer:
			op = jute.OpCreateContainer
		default:
			op = jute.OpCreate
		}
		return op, create.Append(nil), true
	case *command.Delete:
		return jute.OpDelete, (&jute.PathVersionRequest{Path: c.Path, Version: c.Version}).Append(nil), !c.IfPossible
	case *command.SetData:
		return jute.OpSetData, (&jute.SetDataRequest{Path: c.Path, Data: c.Data, Version: c.Version}).Append(nil), true
	case *command.SetACL:
		return jute.OpSetACL, (&jute.SetACLRequest{Path: c.Path, ACL: wireACL(c.ACL), Version: c.Version}).Append(nil), true
	case *command.Check:
		return jute.OpCheck, (&jute.PathVersionRequest{Path: c.Path, Version: c.Version}).Append(nil), !c.Absent && c.Stat == nil
	case *command.Multi:
		for _, one := range c.Ops {
			op, part, known := ZooKeeperRequest(one)
			if !known {
				return 0, nil, false
			}
			record = append((&jute.MultiHeader{Type: op, Err: -1}).Append(record), part...)
		}
		end := jute.MultiEnd()
		return jute.OpMulti, end.Append(record), true
	}
	return 0, nil, false
}

func wireACL(list []command.ACL) []jute.ACL {
	out := make([]jute.ACL, len(list))
	for i, e := range list {
		out[i] = jute.ACL{Perms: int32(e.Perms), Scheme: e.Scheme, ID: e.ID}
	}
	return out
}
