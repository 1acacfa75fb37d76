package sim

import (
	"strconv"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// testClient gets true and false replies and events about the znode /a, which was created at zxid 1 and set at each
// zxid up to 5.
type testClient struct{ *zkClient }

func newTestClient(w *World, name int) testClient {
	c := &zkClient{world: w, name: name, as: []command.Identity{{Scheme: "ip", ID: "10.0.0.1"}}}
	c.dropSession()
	c.told, c.serving = w.check.events.begin(c), true
	w.zkClients = append(w.zkClients, c)
	return testClient{c}
}

// plant creates the history of /a.
func plant(w *World) {
	w.now = 10 * second
	t, open := &w.check.tree, kept(nil, openList)
	for zxid := int64(1); zxid <= 5; zxid++ {
		typ := watch.NodeDataChanged
		if zxid == 1 {
			typ = watch.NodeCreated
		}
		t.done = append(t.done, doneCommand{zxid: zxid, seq: uint64(10 * zxid)})
		t.changes = append(t.changes, treeChange{zxid: zxid, typ: typ, path: "/a", acl: open})
		v := version(zxid)
		v.acl = open
		t.nodes["/a"] = append(t.nodes["/a"], v)
	}
}

func version(zxid int64) znodeAt {
	return znodeAt{zxid: zxid, data: strconv.FormatInt(zxid, 10), stat: jute.Stat{Czxid: 1, Mzxid: zxid, Version: int32(zxid) - 1}}
}

// reply gives the client a reply with a zxid.
func (c testClient) reply(r *zkRequest, a zkReply, zxid int64) {
	a.Zxid = zxid
	w := c.world
	w.check.sessions.reply(c.zkClient, r, &a)
	w.check.events.reply(c.zkClient, r, &a)
}

// reads gives it a version of /a, in a reply with a zxid.
func (c testClient) reads(zxid, shown int64, watch bool) {
	v := version(shown)
	c.reply(&zkRequest{op: jute.OpGetData, path: "/a", watch: watch}, zkReply{data: v.data, stat: v.stat}, zxid)
}

// sets tells it that it has written data at a zxid.
func (c testClient) sets(zxid int64, data string) {
	c.reply(&zkRequest{op: jute.OpSetData, path: "/a", data: data}, zkReply{stat: version(zxid).stat}, zxid)
}

func (c testClient) syncs(zxid int64, floor uint64) {
	c.reply(&zkRequest{op: jute.OpSync, path: "/a", floor: floor}, zkReply{path: "/a"}, zxid)
}

func (c testClient) watches(zxid int64, mode int32) {
	c.reply(&zkRequest{op: jute.OpAddWatch, path: "/a", kind: mode}, zkReply{}, zxid)
}

// forbid gives /a another access list, from a zxid on.
func forbid(w *World, zxid int64) {
	t := &w.check.tree
	for i := range t.nodes["/a"] {
		if t.nodes["/a"][i].zxid >= zxid {
			t.nodes["/a"][i].acl, t.changes[i].acl = kept(nil, []jute.ACL{{Perms: 16, Scheme: "world", ID: "anyone"}}), nil
		}
	}
}

// denied refuses it a read of /a.
func (c testClient) denied(zxid int64) {
	c.reply(&zkRequest{op: jute.OpGetData, path: "/a"}, zkReply{ReplyHeader: jute.ReplyHeader{Err: jute.CodeNoAuth}}, zxid)
}

// removes lets it remove its persistent watches on /a.
func (c testClient) removes(zxid int64, code jute.ErrorCode) {
	c.reply(&zkRequest{op: jute.OpRemoveWatches, path: "/a", kind: 4}, zkReply{ReplyHeader: jute.ReplyHeader{Err: code}}, zxid)
}

// changed sends it the event for a change of /a at a zxid.
func (c testClient) changed(zxid int64) {
	c.world.check.events.event(c.zkClient, treeChange{zxid: zxid, typ: watch.NodeDataChanged, path: "/a"})
}

// again lets it set its watch on /a again, after it has seen a zxid.
func (c testClient) again(zxid, seen int64) {
	c.reply(&zkRequest{op: jute.OpSetWatches2, again: &jute.SetWatches{RelativeZxid: seen, Data: []string{"/a"}}}, zkReply{}, zxid)
}

// TestSessionCheckers gives the checkers of ZooKeeper's sessions true and false replies and events.
func TestSessionCheckers(t *testing.T) {
	for name, c := range map[string]struct {
		run    func(w *World, c testClient)
		broken bool
	}{
		"zxids rise":           {func(_ *World, c testClient) { c.reads(2, 2, false); c.reads(4, 4, false) }, false},
		"zxids fall":           {func(_ *World, c testClient) { c.reads(4, 4, false); c.reads(2, 2, false) }, true},
		"old data":             {func(_ *World, c testClient) { c.reads(4, 3, false) }, true},
		"newer data":           {func(_ *World, c testClient) { c.reads(3, 4, false) }, true},
		"reply of another":     {func(_ *World, c testClient) { c.reply(&zkRequest{op: jute.OpPing, xid: 3}, zkReply{}, 1) }, true},
		"write":                {func(_ *World, c testClient) { c.sets(3, "3") }, false},
		"write of another":     {func(_ *World, c testClient) { c.sets(3, "mine") }, true},
		"write told twice":     {func(w *World, c testClient) { c.sets(3, "3"); newTestClient(w, 2).sets(3, "3") }, true},
		"write behind its own": {func(_ *World, c testClient) { c.reads(3, 3, false); c.sets(3, "3") }, true},
		"write before others": {func(w *World, c testClient) {
			c.sets(4, "4")
			newTestClient(w, 2).reply(&zkRequest{op: jute.OpSetData, path: "/a", data: "3", floor: w.check.order.began()}, zkReply{stat: version(3).stat}, 3)
		}, true},
		"refused for nothing": {func(_ *World, c testClient) {
			c.reply(&zkRequest{op: jute.OpGetData, path: "/a"}, zkReply{ReplyHeader: jute.ReplyHeader{Err: jute.CodeNoNode}}, 2)
		}, true},
		"refused": {func(_ *World, c testClient) {
			c.reply(&zkRequest{op: jute.OpGetData, path: "/b"}, zkReply{ReplyHeader: jute.ReplyHeader{Err: jute.CodeNoNode}}, 2)
		}, false},
		"forbidden, read":             {func(w *World, c testClient) { forbid(w, 3); c.reads(3, 3, false) }, true},
		"forbidden later":             {func(w *World, c testClient) { forbid(w, 3); c.reads(2, 2, false) }, false},
		"forbidden, refused":          {func(w *World, c testClient) { forbid(w, 3); c.denied(3) }, false},
		"allowed, refused":            {func(w *World, c testClient) { forbid(w, 3); c.denied(2) }, true},
		"forbidden, told":             {func(w *World, c testClient) { forbid(w, 2); c.watches(1, 0); c.changed(2) }, true},
		"forbidden, not told":         {func(w *World, c testClient) { forbid(w, 2); c.watches(1, 0); c.syncs(5, 0) }, false},
		"watch removed":               {func(_ *World, c testClient) { c.watches(2, 0); c.removes(2, 0); c.syncs(5, 0) }, false},
		"watch removed, told":         {func(_ *World, c testClient) { c.watches(2, 0); c.removes(2, 0); c.changed(3) }, true},
		"watch removed twice":         {func(_ *World, c testClient) { c.watches(2, 0); c.removes(2, 0); c.removes(2, 0) }, true},
		"watch there, not found":      {func(_ *World, c testClient) { c.watches(2, 0); c.removes(2, jute.CodeNoWatcher) }, true},
		"sync":                        {func(_ *World, c testClient) { c.syncs(4, 40); c.reads(4, 4, false) }, false},
		"old sync":                    {func(_ *World, c testClient) { c.syncs(3, 40) }, true},
		"event, reply":                {func(_ *World, c testClient) { c.reads(1, 1, true); c.changed(2); c.reads(5, 5, false) }, false},
		"reply, event":                {func(_ *World, c testClient) { c.reads(1, 1, true); c.reads(2, 2, false) }, true},
		"event of a later change":     {func(_ *World, c testClient) { c.reads(1, 1, true); c.changed(3) }, true},
		"one-shot told twice":         {func(_ *World, c testClient) { c.reads(1, 1, true); c.changed(2); c.changed(3) }, true},
		"event without a watch":       {func(_ *World, c testClient) { c.changed(2) }, true},
		"never told":                  {func(w *World, c testClient) { c.reads(1, 1, true); w.check.events.end() }, true},
		"nothing to tell":             {func(w *World, c testClient) { c.reads(5, 5, true); w.check.events.end() }, false},
		"persistent":                  {func(_ *World, c testClient) { c.watches(2, 0); c.changed(3); c.changed(4); c.changed(5) }, false},
		"persistent with a gap":       {func(_ *World, c testClient) { c.watches(2, 0); c.changed(3); c.changed(5) }, true},
		"recursive with a gap":        {func(_ *World, c testClient) { c.watches(2, 1); c.changed(4) }, true},
		"set again, nothing missed":   {func(_ *World, c testClient) { c.again(3, 3); c.changed(4) }, false},
		"set again, missed":           {func(_ *World, c testClient) { c.changed(-1); c.again(3, 2) }, false},
		"set again, missed, silent":   {func(_ *World, c testClient) { c.again(3, 2) }, true},
		"set again, told for nothing": {func(_ *World, c testClient) { c.changed(-1); c.again(3, 3) }, true},
	} {
		broken := judged(func(w *World) {
			plant(w)
			c.run(w, newTestClient(w, 1))
		})
		if broken != c.broken {
			t.Errorf("%s: broken %v, want %v", name, broken, c.broken)
		}
	}
}
