package zk

import (
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// requestRight is a kind of request about a znode, and the permissions that it needs.
type requestRight struct {
	op   jute.OpCode
	body body
	// wants are the permissions of which one is enough. If there are none, every caller may make the request.
	wants command.Permission
	// answer is what callers get that have the permission.
	answer jute.ErrorCode
	// tells are the events that follow when another client writes the znode and then makes a child, as (reply).text
	// shows them; $ is the znode. Callers that may read then get them. knows are those that come at once, to every
	// caller.
	tells, knows string
	// first is a request that goes before.
	first *requestRight
	// theirs is the answer of a real ZooKeeper where it differs. docs/compat/zookeeper.md has the reason.
	theirs string
	// at is the znode, if it is not the usual one.
	at string
}

const (
	mayRead, mayWrite, mayCreate = command.PermRead, command.PermWrite, command.PermCreate
	mayDelete, mayAdmin          = command.PermDelete, command.PermAdmin
	// everSeen is a zxid that no server reaches. A client that has seen it has missed nothing.
	everSeen = 1 << 60
)

// requestRights has a row for each kind of request about a znode that has the child old.
func requestRights(node string) []requestRight {
	rows := slices.Concat(writeRights(node), readRights(node), watchRights(node), otherRights(node))
	if *rightsReal {
		return rows
	}
	return append(rows, keeperRights(node)...)
}

// keeperRights has a row for each request that a ClickHouse Keeper has and a ZooKeeper does not.
func keeperRights(node string) []requestRight {
	any := jute.Stat{Czxid: -1, Mzxid: -1, Ctime: -1, Mtime: -1, Version: -1, Cversion: -1, Aversion: -1, EphemeralOwner: -1, DataLength: -1, NumChildren: -1, Pzxid: -1}
	old := jute.PathVersionRequest{Path: node + "/old", Version: -1}
	this := jute.PathVersionRequest{Path: node, Version: -1}
	list := func(watch bool) jute.FilteredListRequest {
		return jute.FilteredListRequest{PathWatchRequest: jute.PathWatchRequest{Path: node, Watch: watch}, Only: jute.ListPersistent}
	}
	quiet, watching := list(false), list(true)
	rows := []requestRight{
		{op: jute.OpCreateIfNotExists, body: &jute.CreateRequest{Path: node + "/made", ACL: open}, wants: mayCreate},
		{op: jute.OpCreateIfNotExists, body: &jute.CreateRequest{Path: node + "/old", ACL: open}, wants: mayCreate},
		{op: jute.OpTryRemove, body: &old, wants: mayDelete},
		{op: jute.OpRemoveRecursive, body: &jute.PathLimitRequest{Path: node + "/old", Max: 1}, wants: mayDelete},
		{op: jute.OpCheckNotExists, body: &this, wants: mayRead, answer: jute.CodeNodeExists},
		{op: jute.OpCheckNotExists, body: &jute.PathVersionRequest{Path: node + "/none", Version: -1}},
		{op: jute.OpCheckStat, body: &jute.CheckStatRequest{PathVersionRequest: this, Stat: any}, wants: mayRead},
	}
	for _, r := range rows {
		rows = append(rows, requestRight{op: jute.OpMulti, body: multi(op(r.op), r.body), wants: r.wants, answer: r.answer})
	}
	return append(rows, []requestRight{
		{op: jute.OpFilteredList, body: &quiet, wants: mayRead},
		{op: jute.OpFilteredList, body: &watching, wants: mayRead, tells: "H$"},
		{op: jute.OpFilteredListWithStatsAndData, body: &jute.FullListRequest{FilteredListRequest: quiet, Data: true}, wants: mayRead},
		{op: jute.OpListRecursive, body: &jute.PathLimitRequest{Path: node, Max: 9}, wants: mayRead},
	}...)
}

func writeRights(node string) []requestRight {
	made := func(flags int32) *jute.CreateRequest {
		return &jute.CreateRequest{Path: node + "/made", ACL: open, Flags: flags}
	}
	mortal := &jute.CreateTTLRequest{CreateRequest: *made(command.FlagTTL), TTL: 1 << 30}
	old := &jute.PathVersionRequest{Path: node + "/old", Version: -1}
	lists := &jute.SetACLRequest{Path: node, ACL: open, Version: -1}
	check := &jute.PathVersionRequest{Path: node, Version: -1}
	return []requestRight{
		{op: jute.OpCreate, body: made(command.FlagPersistent), wants: mayCreate},
		{op: jute.OpCreate, body: made(command.FlagEphemeral), wants: mayCreate},
		{op: jute.OpCreate, body: made(command.FlagSequential), wants: mayCreate},
		{op: jute.OpCreate, body: made(command.FlagEphemeralSequential), wants: mayCreate},
		{op: jute.OpCreate2, body: made(command.FlagPersistent), wants: mayCreate},
		{op: jute.OpCreateContainer, body: made(command.FlagContainer), wants: mayCreate},
		{op: jute.OpCreateTTL, body: mortal, wants: mayCreate},
		{op: jute.OpDelete, body: old, wants: mayDelete},
		{op: jute.OpSetData, body: set(node, "x"), wants: mayWrite},
		{op: jute.OpSetACL, body: lists, wants: mayAdmin},

		{op: jute.OpMulti, body: multi(op(jute.OpCreate), made(command.FlagPersistent)), wants: mayCreate},
		{op: jute.OpMulti, body: multi(op(jute.OpCreate2), made(command.FlagPersistent)), wants: mayCreate},
		{op: jute.OpMulti, body: multi(op(jute.OpCreateContainer), made(command.FlagContainer)), wants: mayCreate},
		{op: jute.OpMulti, body: multi(op(jute.OpCreateTTL), mortal), wants: mayCreate},
		{op: jute.OpMulti, body: multi(op(jute.OpDelete), old), wants: mayDelete},
		{op: jute.OpMulti, body: multi(op(jute.OpSetData), set(node, "x")), wants: mayWrite},
		{op: jute.OpMulti, body: multi(op(jute.OpCheck), check), wants: mayRead},
		{op: jute.OpMulti, body: multi(op(jute.OpSetACL), lists), answer: jute.CodeMarshallingError},
	}
}

func readRights(node string) []requestRight {
	path := &jute.PathRequest{Path: node}
	return []requestRight{
		{op: jute.OpExists, body: get(node), wants: mayRead},
		{op: jute.OpExists, body: get(node + "/none"), answer: jute.CodeNoNode},
		{op: jute.OpGetData, body: get(node), wants: mayRead},
		{op: jute.OpGetChildren, body: get(node), wants: mayRead},
		{op: jute.OpGetChildren2, body: get(node), wants: mayRead},
		{op: jute.OpGetAllChildrenNumber, body: path, wants: mayRead},
		{op: jute.OpGetACL, body: path, wants: mayRead | mayAdmin},
		{op: jute.OpGetEphemerals, body: path},
		{op: jute.OpMultiRead, body: multi(op(jute.OpGetData), get(node)), wants: mayRead},
		{op: jute.OpMultiRead, body: multi(op(jute.OpGetChildren), get(node)), wants: mayRead},
		{op: jute.OpMultiRead, body: multi(op(jute.OpSetData), set(node, "x")), answer: jute.CodeMarshallingError},
	}
}

func watchRights(node string) []requestRight {
	persistent := &requestRight{op: jute.OpAddWatch, body: &jute.WatchRequest{Path: node, Kind: modePersistent}}
	anyKind := &jute.WatchRequest{Path: node, Kind: typeAny}
	list, none := []string{node}, []string{}
	setAgain := func(op jute.OpCode, zxid int64, kind int, list []string) body {
		lists := [5][]string{none, none, none, none, none}
		lists[kind] = list
		return raw((&jute.SetWatches{
			RelativeZxid: zxid, Data: lists[0], Exist: lists[1], Child: lists[2], Persistent: lists[3], PersistentRecursive: lists[4],
		}).Append(nil, op))
	}
	again := func(zxid int64, kind int, list []string) body { return setAgain(jute.OpSetWatches, zxid, kind, list) }
	again2 := func(zxid int64, kind int, list []string) body { return setAgain(jute.OpSetWatches2, zxid, kind, list) }
	return []requestRight{
		{op: jute.OpExists, body: watched(node), wants: mayRead, tells: "M$"},
		{op: jute.OpExists, body: watched(node + "/new"), answer: jute.CodeNoNode, tells: "C$/new"},
		{op: jute.OpGetData, body: watched(node), wants: mayRead, tells: "M$"},
		{op: jute.OpGetChildren, body: watched(node), wants: mayRead, tells: "H$"},
		{op: jute.OpGetChildren2, body: watched(node), wants: mayRead, tells: "H$"},
		{op: jute.OpAddWatch, body: persistent.body, tells: "M$ H$"},
		{op: jute.OpAddWatch, body: &jute.WatchRequest{Path: node, Kind: modePersistentRecursive}, tells: "M$ C$/new"},
		{op: jute.OpCheckWatches, body: anyKind, answer: jute.CodeNoWatcher},
		{op: jute.OpCheckWatches, body: anyKind, first: persistent, tells: "M$ H$"},
		{op: jute.OpRemoveWatches, body: anyKind, first: persistent},

		{op: jute.OpSetWatches, body: again(everSeen, 0, list), tells: "M$"},
		{op: jute.OpSetWatches, body: again(everSeen, 1, []string{node + "/new"}), tells: "C$/new"},
		{op: jute.OpSetWatches, body: again(everSeen, 2, list), tells: "H$"},
		{op: jute.OpSetWatches, body: again(0, 0, list), knows: "M$"},
		{op: jute.OpSetWatches, body: again(0, 1, list), knows: "C$"},
		{op: jute.OpSetWatches, body: again(0, 2, list), knows: "H$"},
		{op: jute.OpSetWatches2, body: again2(everSeen, 0, list), tells: "M$"},
		{op: jute.OpSetWatches2, body: again2(0, 3, list), tells: "M$ H$"},
		{op: jute.OpSetWatches2, body: again2(0, 4, list), tells: "M$ C$/new"},
	}
}

func otherRights(node string) []requestRight {
	return []requestRight{
		{op: jute.OpPing},
		{op: jute.OpWhoAmI},
		{op: jute.OpSync, body: &jute.PathRequest{Path: node}},
		{op: jute.OpSASL, body: &jute.SASLToken{Token: []byte("x")}},
		{op: jute.OpAuth, body: &jute.AuthPacket{Scheme: "digest", Auth: []byte("new:x")}},
		{op: jute.OpReconfig, body: &jute.ReconfigRequest{Leaving: "77", From: -1}, wants: mayWrite, at: configPath},
	}
}

// lastRights are the requests that end the connection. No caller may use what the server has for itself.
func lastRights(node string) []requestRight {
	path := &jute.PathVersionRequest{Path: node, Version: -1}
	return []requestRight{
		{op: jute.OpCloseSession},
		{op: jute.OpAuth, body: &jute.AuthPacket{Scheme: "none"}, answer: jute.CodeAuthFailed},
		{op: jute.OpCheck, body: path, answer: jute.CodeUnimplemented},
		// The znode has a child.
		{op: jute.OpDeleteContainer, body: path, answer: jute.CodeUnimplemented, theirs: "-111 0 end"},
		{op: jute.OpError, answer: jute.CodeUnimplemented},
		{op: 99, answer: jute.CodeUnimplemented},
	}
}

// wordRights has a row for each four-letter word, which any client may send. It says when the word is answered.
var wordRights = map[string]string{
	"srvr": always, "ruok": byDefault, "isro": byDefault,
	"srst": ifListed, "mntr": ifListed, "conf": ifListed, "envi": ifListed, "dirs": ifListed, "stat": ifListed, "cons": ifListed, "crst": ifListed,
	"dump": ifListed, "wchs": ifListed, "wchc": ifListed, "wchp": ifListed,
	"gtmk": ifListed, "stmk": ifListed, "hash": ifListed, "lead": never,
}

const (
	always    = "always"
	byDefault = "unless it is taken off the whitelist"
	ifListed  = "if it is put on the whitelist"
	never     = "never"
)

// TestEveryWordHasItsRights sends each word to a server with the default words, to one that answers none, and to one
// that answers all.
func TestEveryWordHasItsRights(t *testing.T) {
	for name := range words {
		if wordRights[name] == "" {
			t.Errorf("the word %s has no row: when is it answered?", name)
		}
	}
	judge := func(list, name, answer string, want bool) {
		// A new server has no hashes.
		refused := answer == "" && name != "hash" || strings.Contains(answer, "not in the whitelist")
		if refused == want {
			t.Errorf("%s, list %s: %q, want an answer: %v", name, list, answer, want)
		}
	}
	whole := func(name string) string { return name + strings.Repeat("\x00", words[name].argument) }
	if *rightsAt != "" {
		for name, when := range wordRights {
			if when != never { // a ZooKeeper may answer some of those; docs/compat/zookeeper.md names them
				judge(AllWords, name, wordTo(t, *rightsAt, whole(name)), true)
			}
		}
		return
	}
	for list, answered := range map[string][]string{"": {always, byDefault}, wordAlways: {always}, AllWords: {always, byDefault, ifListed}} {
		options := Options{Host: host{}}
		if list != "" {
			options.FourLetterWords = []string{list}
		}
		inside(t, options, func(d *testServer) {
			for name, when := range wordRights {
				judge(list, name, d.word(whole(name)), slices.Contains(answered, when))
			}
		})
	}
}

// TestEveryRequestHasItsRights tries all kinds of requests with all kinds of callers and access lists, and changes
// rights while a client is connected. It fails if the server knows a request that is not in the table.
func TestEveryRequestHasItsRights(t *testing.T) {
	effort.Slow(t)
	rows := append(requestRights("/x"), lastRights("/x")...)
	for op := jute.OpCode(-1 << 10); op < 1<<16; op++ {
		if classOf(op) != classUnknown && !(op.IsClickHouse() && *rightsReal) && !slices.ContainsFunc(rows, func(r requestRight) bool { return r.op == op }) {
			t.Errorf("the request %d has no row: who may make it?", op)
		}
	}
	if *rightsAt != "" {
		newRights(t, dialRights(t, *rightsAt)).walk()
		return
	}
	options := superOptions()
	options.MaxConnectionsPerIP = -1
	inside(t, options, func(d *testServer) {
		d.server.srv.random = neverEnding{} // many log in
		d.replica.mu.Lock()
		d.replica.machine = state.New(1)
		d.replica.mu.Unlock()
		for _, c := range []command.Command{
			&command.Bootstrap{Settings: command.Settings{TreePrefix: "/zk", ExtendedTypes: true}},
			&command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.AddMember, ID: 1, PeerURLs: []string{"http://a:1"}}}},
			&command.SetLevel{Level: command.LevelClickHouse},
		} {
			d.replica.do(command.Caller{}, c)
		}
		r := newRights(t, d.dialFrom)
		r.put = func(path string) {
			if got := d.replica.do(command.Caller{Protocol: command.Etcd}, &command.Put{Key: "/zk" + path}); got.Code != 0 {
				t.Fatalf("put %s: %v", path, got.Code)
			}
		}
		r.walk()
	})
}
