package conformance

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

var pipelineSeeds = flag.Uint64("pipelines.seeds", 64, "how many seeds TestFollowRandomPipelines runs")

// Sessions send random requests without waiting. At each stage of a migration, they get ZooKeeper's replies and events.
// Package zkdifferential has more kinds of requests, but no migration.
func TestFollowRandomPipelines(t *testing.T) {
	t.Parallel()
	t.Logf("to run these seeds again: OKAPI_DRAW=%d and -pipelines.seeds=%d", effort.Draw(), *pipelineSeeds)
	server := startEnsemble(t, 1, "-Dzookeeper.extendedTypesEnabled=true").Members[0]
	want := runPipelines(t, server.ZooKeeper, "/zookeeper-alone")

	o := startTrial(t, 3, "--follow-zookeeper", server.Peer)
	o.awaitSuccess("put /ready 1")
	member := o.Others(o.Leader())[0].ZooKeeper
	comparePipelines(t, want, member, "/follower")
	o.await("belong to this cluster now", "follow finish")
	comparePipelines(t, want, member, "/after-cutover")

	s := replaceOneServer(t, false)
	s.observe(serverLines(t, s.old), "extendedTypesEnabled=true")
	s.await("server.1 has everything", "follow status")
	s.server.WaitReady()
	comparePipelines(t, want, s.server.ZooKeeper, "/old-observer")
}

func comparePipelines(t *testing.T, want []*drawnPipeline, address, place string) {
	t.Helper()
	for i, got := range runPipelines(t, address, place) {
		if difference := got.differenceFrom(want[i]); difference != "" {
			t.Errorf("%s: %s", got.root, difference)
		}
	}
}

// runPipelines runs all seeds, eight sessions at a time. The root of each is place and its seed.
func runPipelines(t *testing.T, address, place string) (all []*drawnPipeline) {
	for n := range *pipelineSeeds {
		seed := effort.Draw()**pipelineSeeds + n
		all = append(all, &drawnPipeline{root: fmt.Sprint(place, "-", seed), rng: rand.New(rand.NewPCG(seed, 52)), events: map[string][]int{}})
	}
	for group := range slices.Chunk(all, 8) {
		for _, draw := range []func(*drawnPipeline){(*drawnPipeline).drawSession, (*drawnPipeline).readAll} {
			var clients []juteSession
			for range group {
				clients = append(clients, openJuteSession(t, address))
			}
			for i, p := range group {
				draw(p)
				p.send(clients[i])
			}
			for i, p := range group {
				p.receive(clients[i])
			}
		}
	}
	return all
}

// drawnPipeline is one seed at one server.
type drawnPipeline struct {
	root     string
	rng      *rand.Rand
	requests []drawnRequest
	replies  []string
	// tail has a closeSession and requests behind it. Only its effects are compared, because ZooKeeper can reset such a
	// connection before its replies have arrived.
	tail []juteRequest
	// events has, for each arrival of an event, the number of replies before it.
	events map[string][]int
	// zxids are in the order in which Stats have shown them.
	zxids []int64
}

type drawnRequest struct {
	juteRequest
	text    string
	watches bool
}

// pipelinePaths are few, so that requests meet. The last one is invalid.
var pipelinePaths = []string{"/a", "/a", "/a", "/a/x", "/a/x", "/a/y", "/b", "/b/x", "/leaf", "/a/"}

func drawOne[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// drawSession adds the requests of a session. It ends with closeSession, or with a tail.
func (p *drawnPipeline) drawSession() {
	root := &jute.CreateRequest{Path: p.root, ACL: []jute.ACL{{Perms: zk.PermAll, Scheme: "world", ID: "anyone"}}}
	p.requests = []drawnRequest{{juteRequest{jute.OpCreate, root.Append(nil)}, "create the root", false}}
	writes := []jute.OpCode{jute.OpCreate, jute.OpCreate2, jute.OpDelete, jute.OpSetData, jute.OpSetACL, jute.OpMulti}
	others := []jute.OpCode{jute.OpGetData, jute.OpExists, jute.OpGetChildren2, jute.OpGetACL, jute.OpSync, jute.OpCreateContainer, jute.OpCreateTTL}
	ops := append(slices.Repeat(writes, 1+p.rng.IntN(3)), others...)
	for range 100 {
		p.requests = append(p.requests, p.drawRequest(drawOne(p.rng, ops...)))
	}
	if p.rng.IntN(2) == 0 {
		p.requests = append(p.requests, drawnRequest{juteRequest{op: jute.OpCloseSession}, "closeSession", false})
		return
	}
	for range 60 {
		p.tail = append(p.tail, p.drawRequest(drawOne(p.rng, ops...)).juteRequest)
	}
	p.tail[p.rng.IntN(20)] = juteRequest{op: jute.OpCloseSession}
}

// readAll adds the requests of a second session. They show what the first one has left.
func (p *drawnPipeline) readAll() {
	for _, path := range append(slices.Compact(slices.Clone(pipelinePaths)), "") {
		read := juteRequest{jute.OpExists, (&jute.PathWatchRequest{Path: p.root + path}).Append(nil)}
		p.requests = append(p.requests, drawnRequest{read, "afterwards, exists " + p.root + path, false})
	}
	p.tail = []juteRequest{{op: jute.OpCloseSession}}
}

func (p *drawnPipeline) drawRequest(op jute.OpCode) drawnRequest {
	path, version := p.root+drawOne(p.rng, pipelinePaths...), drawOne[int32](p.rng, -1, -1, -1, 0, 1)
	if op == jute.OpCreateContainer || op == jute.OpCreateTTL {
		path = p.root + "/leaf" // It gets no child. A container that has had one is deleted at some time.
	}
	data := fmt.Append(nil, p.rng.IntN(200))
	// The rights of a path never change: ZooKeeper checks a write against the old ACL while a setACL is not committed.
	denied := map[string]int32{p.root + "/a/y": zk.PermRead, p.root + "/b/x": zk.PermWrite}[path]
	acl := []jute.ACL{{Perms: zk.PermAll &^ denied, Scheme: "world", ID: "anyone"}, {Perms: zk.PermRead, Scheme: "digest", ID: string(data) + ":x"}}
	leaf := jute.CreateRequest{Path: path, Data: data, ACL: acl, Flags: zk.FlagContainer}
	var record interface{ Append([]byte) []byte }
	watches := false
	switch op {
	case jute.OpCreate, jute.OpCreate2:
		flags := drawOne[int32](p.rng, 0, 0, 0, 0, zk.FlagEphemeral, zk.FlagSequence, zk.FlagEphemeralSequential)
		record = &jute.CreateRequest{Path: path, Data: data, ACL: acl, Flags: flags}
	case jute.OpCreateContainer:
		record = &leaf
	case jute.OpCreateTTL:
		leaf.Flags = drawOne[int32](p.rng, zk.FlagTTL, zk.FlagPersistentSequentialWithTTL)
		record = &jute.CreateTTLRequest{CreateRequest: leaf, TTL: 1 << 30}
	case jute.OpDelete, jute.OpCheck:
		record = &jute.PathVersionRequest{Path: path, Version: version}
	case jute.OpSetData:
		record = &jute.SetDataRequest{Path: path, Data: data, Version: version}
	case jute.OpSetACL:
		record = &jute.SetACLRequest{Path: path, ACL: acl, Version: version}
	case jute.OpGetACL, jute.OpSync:
		record = &jute.PathRequest{Path: path}
	case jute.OpMulti:
		return p.drawMulti()
	default:
		watches = p.rng.IntN(2) == 0
		record = &jute.PathWatchRequest{Path: drawOne(p.rng, path, path, path, p.root), Watch: watches}
	}
	return drawnRequest{juteRequest{op, record.Append(nil)}, fmt.Sprintf("op %d %v", op, record), watches}
}

func (p *drawnPipeline) drawMulti() drawnRequest {
	multi, end := drawnRequest{juteRequest: juteRequest{op: jute.OpMulti}, text: "multi"}, jute.MultiEnd()
	for range p.rng.IntN(4) {
		part := p.drawRequest(drawOne(p.rng, jute.OpCreate, jute.OpCreate2, jute.OpDelete, jute.OpSetData, jute.OpSetData, jute.OpCheck))
		multi.body = append((&jute.MultiHeader{Type: part.op, Err: -1}).Append(multi.body), part.body...)
		multi.text += "; " + part.text
	}
	multi.body = end.Append(multi.body)
	return multi
}

func (p *drawnPipeline) send(client juteSession) {
	var requests []juteRequest
	for _, r := range p.requests[len(p.replies):] {
		requests = append(requests, r.juteRequest)
	}
	client.send(requests)
}

// receive records replies and events. Then it sends the tail, and waits until the server ends the connection.
func (p *drawnPipeline) receive(client juteSession) {
	for len(p.replies) < len(p.requests) {
		var header jute.ReplyHeader
		r := client.receive()
		if header.Decode(r); header.Xid == jute.XidNotification {
			var event jute.WatcherEvent
			event.Decode(r)
			name := fmt.Sprintf("event %d of %q", event.Type, strings.TrimPrefix(event.Path, p.root))
			p.events[name] = append(p.events[name], len(p.replies))
			continue
		}
		text := fmt.Sprintf("xid %d, code %d", header.Xid, header.Err)
		if header.Err == jute.CodeOK {
			text += ": " + p.body(p.requests[len(p.replies)].op, r)
		}
		p.replies = append(p.replies, strings.ReplaceAll(text, p.root, ""))
	}
	if p.tail != nil {
		client.send(p.tail)
	}
	if _, err := io.Copy(io.Discard, client.conn); errors.Is(err, os.ErrDeadlineExceeded) {
		client.t.Fatalf("%s: the connection stays open after closeSession", p.root)
	}
	succeed(client.t, client.conn.Close())
}

func (p *drawnPipeline) body(op jute.OpCode, r *jute.Reader) string {
	text := ""
	switch op {
	case jute.OpCloseSession, jute.OpDelete:
		return ""
	case jute.OpCreate, jute.OpSync:
		return r.String()
	case jute.OpMulti:
		return p.multiBody(r)
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpGetData:
		text = string(r.Bytes())
	case jute.OpGetChildren2:
		text = fmt.Sprint(slices.Sorted(slices.Values(r.Strings())))
	case jute.OpGetACL:
		text = fmt.Sprint(jute.DecodeACLs(r))
	}
	return fmt.Sprintf("%s %+v", text, p.stat(r))
}

// multiBody leaves out the parts of Stats that may differ: see docs/internals/migration.md.
func (p *drawnPipeline) multiBody(r *jute.Reader) (text string) {
	var part jute.MultiHeader
	var stat jute.Stat
	for part.Decode(r); !part.Done && r.Err() == nil; part.Decode(r) {
		switch part.Type {
		case jute.OpError:
			text += fmt.Sprintf("code %d; ", r.Int32())
		case jute.OpCreate, jute.OpCreate2:
			if text += r.String() + "; "; part.Type == jute.OpCreate2 {
				stat.Decode(r)
			}
		case jute.OpSetData:
			stat.Decode(r)
			text += fmt.Sprintf("version %d, length %d, mzxid %d; ", stat.Version, stat.DataLength, p.number(stat.Mzxid))
		default:
			text += fmt.Sprintf("%v; ", part.Type)
		}
	}
	return text
}

// stat reads a Stat, and replaces what each server chooses itself.
func (p *drawnPipeline) stat(r *jute.Reader) (s jute.Stat) {
	s.Decode(r)
	s.Czxid, s.Mzxid, s.Pzxid, s.Ctime, s.Mtime = p.number(s.Czxid), p.number(s.Mzxid), p.number(s.Pzxid), 0, 0
	if s.EphemeralOwner != 0 {
		s.EphemeralOwner = 1
	}
	return s
}

func (p *drawnPipeline) number(zxid int64) int64 {
	if !slices.Contains(p.zxids, zxid) {
		p.zxids = append(p.zxids, zxid)
	}
	return int64(slices.Index(p.zxids, zxid))
}

// differenceFrom returns the first difference, or "". ZooKeeper sends an event directly before the reply to its write.
// It may come earlier, but not before the reply to a read that sets a watch: the client would drop it.
func (p *drawnPipeline) differenceFrom(want *drawnPipeline) string {
	for i, reply := range p.replies {
		if reply != want.replies[i] {
			return fmt.Sprintf("%s\n got %s\nwant %s", p.requests[i].text, reply, want.replies[i])
		}
	}
	inTime := func(got, latest int) bool {
		return got <= latest && !slices.ContainsFunc(p.requests[got:latest], func(r drawnRequest) bool { return r.watches })
	}
	if !maps.EqualFunc(p.events, want.events, func(got, latest []int) bool { return slices.EqualFunc(got, latest, inTime) }) {
		return fmt.Sprintf("the numbers of replies before each event\n got %v\nwant %v", p.events, want.events)
	}
	return ""
}
