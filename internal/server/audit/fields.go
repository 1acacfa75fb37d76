package audit

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// field is a name and a value of a line. The names are those of org.apache.zookeeper.audit.AuditEvent, as far as it has
// the field.
type field struct{ name, value string }

// callerOf returns the caller and its address. As in ZooKeeper, the address is among the users, unless an etcd user has
// logged in.
func callerOf(c *command.Caller) (out []field) {
	if c.Session != 0 {
		out = append(out, field{"session", fmt.Sprintf("0x%x", uint64(c.Session))})
	}
	var users []string
	if c.User != "" {
		users = append(users, c.User)
	}
	address, from := "", ""
	if _, err := netip.ParseAddr(c.Remote); err == nil {
		address = c.Remote
	} else {
		from = c.Remote
	}
	for _, id := range c.Identities {
		name := id.ID
		switch id.Scheme {
		case "ip":
			if address = id.ID; c.User != "" {
				continue
			}
		case "super":
			name = "super"
		case command.SchemeAnySASL:
			continue
		case "digest":
			name, _, _ = strings.Cut(id.ID, ":") // The rest must not be logged: it may be a hash of a password.
		}
		users = append(users, name)
	}
	if len(users) == 0 {
		users = []string{address}
	}
	return append(out, filled(field{"user", strings.Join(users, ",")}, field{"ip", address}, field{"from", from})...)
}

// change is one change that a command may make.
type change struct {
	fields []field
	// at is where the result of this change is. For a txn, it has the branch and the position there, for each txn
	// around it. For a multi, it has the position.
	at []position
}

type position struct {
	succeeded bool
	index     int
}

// outcome returns how a change ended. there is false if its txn took the other branch, or if there was nothing to
// change.
func (c *change) outcome(r *state.Result, err error) (fields []field, there bool) {
	if err != nil {
		return failure(err.Error()), true
	}
	code, body := r.Code, r.Body
	for _, p := range c.at {
		switch b := body.(type) {
		case *state.TxnResult:
			if b.Succeeded != p.succeeded || p.index >= len(b.Responses) {
				return nil, false
			}
			body = b.Responses[p.index]
		case *state.MultiResult:
			// If it has failed, nothing was done, and the operation that is to blame has its own code.
			if own := b.Codes[p.index]; own != state.OK {
				code = own
			} else if b.Bodies != nil {
				body = b.Bodies[p.index]
			}
		}
	}
	if code != state.OK {
		return failure(code.String()), true
	}
	_, unchanged := body.(*state.Unchanged)
	return []field{{"result", "success"}}, !unchanged
}

func failure(reason string) []field { return []field{{"result", "failure"}, {"reason", reason}} }

// Describe returns the fields of each change that a command may make: names and values in turn.
func Describe(p command.Protocol, cmd command.Command) (all [][]string) {
	for _, c := range changesOf(p, cmd) {
		var pairs []string
		for _, f := range c.fields {
			pairs = append(pairs, f.name, f.value)
		}
		all = append(all, pairs)
	}
	return all
}

// changesOf returns the changes that a command may make. A command that only reads or opens a session has none.
func changesOf(p command.Protocol, cmd command.Command) []change {
	switch cmd := cmd.(type) {
	case *command.Txn:
		return txnChanges(cmd)
	case *command.Multi:
		var out []change
		for i, op := range cmd.Ops {
			if fields := fieldsOf(p, op); fields != nil {
				out = append(out, change{fields, []position{{index: i}}})
			}
		}
		return out
	case *command.ChangeMembers:
		var out []change
		for i := range cmd.Changes {
			out = append(out, change{fields: ofMember(&cmd.Changes[i])})
		}
		return out
	case *command.Edit:
		var out []change
		for i := range cmd.Items {
			if fields := ofItem(&cmd.Items[i]); fields != nil {
				out = append(out, change{fields: fields})
			}
		}
		return out
	}
	if fields := fieldsOf(p, cmd); fields != nil {
		return []change{{fields: fields}}
	}
	return nil
}

// txnChanges returns the changes of both branches.
func txnChanges(cmd *command.Txn) (out []change) {
	for _, branch := range []struct {
		succeeded bool
		ops       []command.Command
	}{{true, cmd.Success}, {false, cmd.Failure}} {
		for i, op := range branch.ops {
			for _, c := range changesOf(command.Etcd, op) {
				c.at = append([]position{{branch.succeeded, i}}, c.at...)
				out = append(out, c)
			}
		}
	}
	return out
}

// fieldsOf describes a command that makes one change. It returns nil for other commands.
func fieldsOf(p command.Protocol, cmd command.Command) []field {
	operation := func(name string, more ...field) []field { return append([]field{{"operation", name}}, more...) }
	switch cmd := cmd.(type) {
	case *command.Create:
		return operation("create", field{"znode", cmd.Path}, field{"znode_type", kindOf(cmd.Flags)})
	case *command.Delete:
		return operation("delete", field{"znode", cmd.Path})
	case *command.DeleteTree:
		return operation("deleteTree", field{"znode", cmd.Path})
	case *command.SetData:
		return operation("setData", field{"znode", cmd.Path})
	case *command.SetACL:
		return operation("setAcl", field{"znode", cmd.Path}, field{"acl", listed(cmd.ACL)})
	case *command.CloseSession:
		return operation("closeSession")

	case *command.Put:
		return operation("put", field{"key", cmd.Key})
	case *command.DeleteRange:
		return operation("delete", ranged(cmd.Key, cmd.End)...)
	case *command.Compact:
		return operation("compact", field{"revision", strconv.FormatInt(cmd.Revision, 10)})
	case *command.Forget:
		item := field{map[bool]string{true: "znode", false: "key"}[cmd.Node], cmd.Name}
		return operation(map[bool]string{true: "forgetTree", false: "forget"}[cmd.Deep], item)
	case *command.LeaseGrant:
		return operation("grantLease", field{"lease", fmt.Sprintf("%x", uint64(cmd.ID))})
	case *command.LeaseRevoke:
		return operation("revokeLease", field{"lease", fmt.Sprintf("%x", uint64(cmd.ID))})
	case *command.Alarm:
		return operation("alarm", field{"member", fmt.Sprintf("%x", cmd.Member)})
	case *command.SetAuth:
		return operation(map[bool]string{true: "enableAuth", false: "disableAuth"}[cmd.Enabled])
	case *command.ChangeUser:
		return operation(userActions[cmd.Action], filled(field{"name", cmd.Name}, field{"role", cmd.Role})...)
	case *command.ChangeRole:
		return operation(roleActions[cmd.Action], append([]field{{"name", cmd.Name}}, filled(ranged(cmd.Key, cmd.End)...)...)...)
	}
	return nil
}

var (
	userActions = map[command.UserAction]string{
		command.AddUser:     "addUser",
		command.DeleteUser:  "deleteUser",
		command.SetPassword: "changePassword",
		command.GrantRole:   "grantRole",
		command.RevokeRole:  "revokeRole",
	}
	roleActions = map[command.RoleAction]string{
		command.AddRole: "addRole", command.DeleteRole: "deleteRole", command.GrantPermission: "grantPermission", command.RevokePermission: "revokePermission",
	}
	memberActions = map[command.MemberAction]string{
		command.AddMember: "addMember", command.RemoveMember: "removeMember", command.SetRole: "setRole", command.SetPeerURLs: "setPeerURLs",
	}
)

func ofMember(c *command.MemberChange) []field {
	return append([]field{{"operation", memberActions[c.Action]}, {"member", fmt.Sprintf("%x", c.ID)}},
		filled(field{"peer_urls", strings.Join(c.PeerURLs, ",")})...)
}

// ofItem describes what an Edit does to a znode or key. It returns nil for an item that is only a condition.
func ofItem(i *command.EditItem) []field {
	operation, name := "set", "key"
	if i.Node {
		name = "znode"
	}
	switch {
	case i.Remove:
		operation = "delete"
	case i.KeepData && i.ACL == nil && i.Kind == command.NodeKeep && i.TTL == 0 && !i.DropLease:
		return nil
	}
	return []field{{"operation", operation}, {name, i.Name}}
}

// ranged describes a key, or a range of keys.
func ranged(key, end string) []field {
	return append([]field{{"key", key}}, filled(field{"range_end", end})...)
}

// filled leaves out fields without a value.
func filled(all ...field) (out []field) {
	for _, f := range all {
		if f.value != "" {
			out = append(out, f)
		}
	}
	return out
}

// kindOf returns the name that ZooKeeper's audit log has for a kind of znode.
func kindOf(flags int32) string {
	names := map[int32]string{
		command.FlagPersistent:              "persistent",
		command.FlagEphemeral:               "ephemeral",
		command.FlagSequential:              "persistent_sequential",
		command.FlagEphemeralSequential:     "ephemeral_sequential",
		command.FlagContainer:               "container",
		command.FlagTTL:                     "persistent_with_ttl",
		command.FlagPersistentSequentialTTL: "persistent_sequential_with_ttl",
	}
	if name, known := names[flags]; known {
		return name
	}
	return strconv.Itoa(int(flags))
}

// listed writes an access list as org.apache.zookeeper.ZKUtil.aclToString does, without the hashes of passwords.
func listed(list []command.ACL) string {
	var out []string
	for _, a := range list {
		id, perms := a.ID, ""
		if a.Scheme == "digest" {
			id, _, _ = strings.Cut(id, ":")
		}
		for _, p := range []struct {
			bit    command.Permission
			letter string
		}{{command.PermCreate, "c"}, {command.PermDelete, "d"}, {command.PermRead, "r"}, {command.PermWrite, "w"}, {command.PermAdmin, "a"}} {
			if a.Perms&p.bit != 0 {
				perms += p.letter
			}
		}
		out = append(out, a.Scheme+":"+id+":"+perms)
	}
	return strings.Join(out, ",")
}

// printable quotes a value that could break out of its field or line, because keys may have any bytes.
func printable(value string) string {
	if strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		return strconv.Quote(value)
	}
	return value
}
