package admin

import (
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// nameOf returns the name of an item in JSON's type.
func nameOf(it *state.Item) api.Name { return api.NameOf(it.Name, it.Node) }

// kindOf returns the kind of an item. An item that the caller may not read is shown as persistent.
func kindOf(it *state.Item) string {
	switch {
	case it.Folder:
		return api.Folder
	case !it.Node:
		return api.Key
	case it.Container:
		return api.Container
	case it.Implicit:
		return api.Implicit
	case it.TTLMS != 0:
		return api.TTL
	case it.Owner != 0:
		return api.Ephemeral
	}
	return api.Persistent
}

// wireItem converts an item to JSON's type.
func wireItem(it *state.Item, values bool) api.Item {
	if it.Folder || it.Denied {
		return api.Item{Name: nameOf(it), Kind: kindOf(it), Denied: it.Denied}
	}
	out := api.Item{Name: nameOf(it), Kind: kindOf(it), Size: sizeOf(it), Revision: it.Revision, Created: it.Create, Version: it.Version}
	if values {
		out.Value = api.ValueOf(it.Data)
		if !it.Node && it.Data == nil {
			out.Text = new("") // A key has no null.
		}
	}
	out.By, out.ChangedAt, out.CreatedAt = wireAuthor(it.By), api.Stamp(it.ChangedMS), api.Stamp(it.CreatedMS)
	if !it.Denied {
		out.Tag = tagOf(it)
	}
	if it.Owner != 0 {
		out.Owner = strconv.FormatUint(uint64(it.Owner), 16)
	}
	if it.Node {
		wireNode(it, &out)
	}
	return out
}

// sizeOf returns the size of an item's value in bytes. A znode that another server has described may lack the value.
func sizeOf(it *state.Item) int {
	return max(len(it.Data), int(it.Stat.DataLength))
}

// wireNode adds the fields that only znodes have.
func wireNode(it *state.Item, out *api.Item) {
	s := &it.Stat
	out.Children, out.Sequence, out.TTLMS = int(s.NumChildren), s.Counter(), it.TTLMS
	out.Zxids = &api.Zxids{
		Created:      strconv.FormatInt(s.Czxid, 16),
		Modified:     strconv.FormatInt(s.Mzxid, 16),
		Children:     strconv.FormatInt(s.Pzxid, 16),
		ChildVersion: s.Cversion,
		ACLVersion:   s.Aversion,
	}
	for _, e := range it.ACL {
		out.ACL = append(out.ACL, wireACL(e))
	}
}

// wireACL converts an entry of an access list.
func wireACL(e command.ACL) api.ACL {
	return api.ACL{Perms: letters(e.Perms), Scheme: e.Scheme, ID: e.ID}
}

// letters writes permissions as zkCli.sh does.
func letters(p command.Permission) (text string) {
	for _, one := range []struct {
		bit    command.Permission
		letter string
	}{{command.PermCreate, "c"}, {command.PermDelete, "d"}, {command.PermRead, "r"}, {command.PermWrite, "w"}, {command.PermAdmin, "a"}} {
		if p&one.bit != 0 {
			text += one.letter
		}
	}
	return text
}

// bytesOf returns the size of what wireItem copies.
func bytesOf(it *state.Item) int {
	const entryBytes = 64
	return len(it.Name) + len(it.Data) + entryBytes*len(it.ACL)
}
