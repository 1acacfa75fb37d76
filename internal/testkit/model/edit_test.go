package model

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// TestACLBeforeKeyInOneEdit: an edit closes a node and then writes a key. The node is opened again later. Machine and
// model agree on who may read it at the revision before that edit.
func TestACLBeforeKeyInOneEdit(t *testing.T) {
	setACL := func(scheme, id string) command.EditItem {
		return command.EditItem{Node: true, Name: "/b", If: command.IfAny, Aversion: -1, KeepData: true, ACL: []command.ACL{{Perms: command.PermAll, Scheme: scheme, ID: id}}}
	}
	p := newPlayer()
	for i, e := range []entry{
		firstEntry(mix{settings: command.Settings{TreePrefix: "/zk", TreeHistory: 60_000}}),
		internal(&command.SetLevel{Level: command.LevelNewest}),
		internal(&command.Put{Key: "/zk/b"}),
		internal(&command.Edit{Items: []command.EditItem{setACL("ip", "10.0.0.1"), {Name: "key", If: command.IfAny}}}),
		internal(&command.Edit{Items: []command.EditItem{setACL("world", "anyone")}}),
	} {
		if diff := p.play(&e); diff != "" {
			t.Fatalf("entry %d: %s", i+1, diff)
		}
	}
	caller, read := command.Caller{Protocol: command.Etcd}, command.Range{Key: "/zk/b", Revision: 2}
	_, want := p.model.Range(&caller, &read)
	if got := p.machine.View().Range(&caller, &read, new(state.RangeResult)); got != want || p.model.revision != 3 {
		t.Errorf("the read is answered with %v, want %v; the revision is %d", got, want, p.model.revision)
	}
}
