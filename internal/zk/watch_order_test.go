package zk

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// listener is the client of one connection. It checks the replies and events that it gets.
type listener struct {
	*rapid.T
	conn *conn
	// asked are the requests that have no reply yet.
	asked []question
	// zxid is that of the last reply, and told that of the last event. watched has, by path, the zxid of the reply that
	// set the present watch.
	zxid          int64
	told, watched map[string]int64
	// lasting are the paths with a persistent watch.
	lasting map[string]bool
}

type question struct {
	op    jute.OpCode
	path  string
	watch bool
}

// ask sends a request, if the connection has room for it.
func (l *listener) ask(q question, m body) {
	if l.conn.hasRoom() {
		l.conn.receive(m.Append((&jute.RequestHeader{Xid: 1, Op: q.op}).Append(nil)), 0)
		l.asked = append(l.asked, q)
	}
}

// listen takes all that was encoded.
func (l *listener) listen() {
	for out := bytes.NewReader(l.conn.out.take(nil)); out.Len() > 0; {
		frame, err := readFrame(out)
		if err != nil {
			l.Fatal(err)
		}
		var r jute.Reader
		var h jute.ReplyHeader
		r.Reset(frame)
		if h.Decode(&r); h.Xid == jute.XidNotification {
			var m jute.WatcherEvent
			m.Decode(&r)
			l.event(m.Path, h.Zxid)
			continue
		}
		var m jute.GetDataResponse
		if l.asked[0].op == jute.OpGetData {
			m.Decode(&r)
		}
		l.reply(l.asked[0], h, m.Stat.Mzxid)
		l.asked = l.asked[1:]
	}
}

func (l *listener) event(path string, zxid int64) {
	if l.watched[path] == 0 || zxid <= l.zxid {
		l.Fatalf("told that %s changed with %#x, after a reply of %#x, by a watch of %#x", path, zxid, l.zxid, l.watched[path])
	}
	if l.told[path] = zxid; !l.lasting[path] {
		l.watched[path] = 0
	}
}

func (l *listener) reply(q question, h jute.ReplyHeader, shown int64) {
	if h.Err != 0 || h.Zxid < l.zxid || h.Zxid < max(l.told["/a"], l.told["/b"]) {
		l.Fatalf("%+v is answered with %+v after a reply of %#x and events of %#x", q, h, l.zxid, l.told)
	}
	l.zxid = h.Zxid
	if q.op == jute.OpGetData {
		told, watched := l.told[q.path], l.watched[q.path]
		if shown < told || watched != 0 && shown > max(told, watched) {
			l.Fatalf("%s is shown as %#x left it; the last event was of %#x, and there is a watch of %#x", q.path, shown, told, watched)
		}
	}
	l.lasting[q.path] = l.lasting[q.path] || q.op == jute.OpAddWatch
	if l.watched[q.path] == 0 && (q.watch || q.op == jute.OpAddWatch) {
		l.watched[q.path] = h.Zxid
	}
}

// TestReadsShowWhatWasTold: requests, applied commands and replies come in any order. A read always shows all changes
// whose events the client has got, and none whose events are still to come.
func TestReadsShowWhatWasTold(t *testing.T) {
	proptest.Check(t, func(drawn *rapid.T) {
		c, step := plainConn(t)
		r := c.srv.replica.(*replica)
		l := &listener{T: drawn, conn: c, told: map[string]int64{}, watched: map[string]int64{}, lasting: map[string]bool{}}
		for _, path := range []string{"/a", "/b"} {
			r.do(zkCaller(), &command.Create{Path: path, TTL: command.NoTTL, ACL: []command.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}})
		}
		c.srv.limits.replyBytes = rapid.SampledFrom([]int{1, 200, 1 << 20}).Draw(drawn, "bytes of replies that may wait")
		path := rapid.SampledFrom([]string{"/a", "/b"})
		drawn.Repeat(map[string]func(*rapid.T){
			"read":  func(t *rapid.T) { p := path.Draw(t, "path"); l.ask(question{jute.OpGetData, p, false}, get(p)) },
			"watch": func(t *rapid.T) { p := path.Draw(t, "path"); l.ask(question{jute.OpGetData, p, true}, watched(p)) },
			"addWatch": func(t *rapid.T) {
				p := path.Draw(t, "path")
				l.ask(question{jute.OpAddWatch, p, false}, &jute.WatchRequest{Path: p})
			},
			"write": func(t *rapid.T) { l.ask(question{op: jute.OpSetData}, set(path.Draw(t, "path"), "")) },
			"sync":  func(*rapid.T) { l.ask(question{op: jute.OpSync}, &jute.PathRequest{Path: "/"}) },
			"another writes": func(t *rapid.T) {
				r.do(zkCaller(), &command.SetData{Path: path.Draw(t, "path"), Version: -1})
			},
			"another writes both": func(*rapid.T) {
				r.do(zkCaller(), &command.Multi{Ops: []command.Command{&command.SetData{Path: "/b", Version: -1}, &command.SetData{Path: "/a", Version: -1}}})
			},
			"apply": func(*rapid.T) {
				if batch := r.pending(); len(batch) > 0 {
					r.taken++
					r.carryOut(batch[:1])
				}
			},
			"answer": func(*rapid.T) { c.advance(0) },
			"take":   func(*rapid.T) { l.listen() },
		})
		for len(l.asked) > 0 && c.phase == phaseServing {
			step()
			l.listen()
		}
		if len(l.asked) > 0 {
			drawn.Fatalf("%d requests are not answered: %v", len(l.asked), c.reason)
		}
	})
}
