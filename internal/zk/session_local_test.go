package zk

import (
	"bytes"
	"math"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// reading is the connect request of a client that accepts a member without a quorum.
func reading() *jute.ConnectRequest {
	return &jute.ConnectRequest{TimeoutMS: 10_000, Password: make([]byte, 16), HasReadOnly: true, ReadOnly: true}
}

// A member that has had no leader for long serves reads, to clients that accept this. Their sessions are local and end
// when there is a leader again.
func TestReadOnlyMode(t *testing.T) {
	inside(t, Options{ElectionTimeout: time.Second, ReadOnlyMode: true, FourLetterWords: []string{"mntr"}}, func(d *testServer) {
		writer := d.login()
		writer.want(jute.CodeOK, jute.OpCreate, create("/n", "x"))
		d.wantWord("isro", "rw")
		submitted := len(d.replica.submitted)
		d.replica.set(func() { d.replica.held, d.replica.role, d.replica.deaf = true, RoleNone, true })
		d.wantWord("isro", "null")
		d.pass(2 * time.Second)
		d.wantWord("isro", "ro")
		refused := d.dial()
		refused.sendFrame((&jute.ConnectRequest{TimeoutMS: 10_000, HasReadOnly: true}).Append(nil))
		refused.wantClosed()
		ahead := reading()
		ahead.LastZxidSeen = 1 << 60
		refused = d.dial()
		refused.sendFrame(ahead.Append(nil))
		refused.wantClosed()

		// Another member may serve a session of the cluster.
		back := reading()
		back.SessionID, back.Password = writer.session, writer.password
		refused = d.dial()
		refused.sendFrame(back.Append(nil))
		if took := refused.awaitEnd(); took != 0 {
			t.Errorf("the client of a session of the cluster was sent away after %v, want at once", took)
		}
		if got := d.word("srvr"); !strings.Contains(got, " UTC\nREAD-ONLY mode; serving only read-only clients\n") || !strings.Contains(got, "\nMode: read-only\n") {
			t.Errorf("srvr answers\n%s", got)
		}

		c := d.dial()
		if answer := c.login(reading()); !answer.ReadOnly || answer.SessionID == 0 {
			t.Errorf("the answer to a client that reads is %+v", answer)
		}
		if got := c.want(jute.CodeOK, jute.OpGetData, get("/n")).data(t); got != "x" {
			t.Errorf("read %q, want x", got)
		}
		c.want(jute.CodeNotReadOnly, jute.OpCreate, create("/m", ""))
		c.want(jute.CodeNotReadOnly, jute.OpReconfig, &jute.ReconfigRequest{Leaving: "1", From: -1})
		c.want(jute.CodeNotReadOnly, jute.OpSync, raw("\x00\x00\x00\x01/"))
		if n := len(d.replica.submitted); n != submitted {
			t.Errorf("%d commands were submitted", n-submitted)
		}
		d.replica.set(func() { d.replica.held, d.replica.role, d.replica.deaf = false, RoleFollower, false })
		d.wantWord("isro", "rw")
		c.wantClosed()
		d.login()
	})
}

// A local session lives for its timeout without a connection, and no longer.
func TestLocalSessionExpires(t *testing.T) {
	inside(t, Options{ElectionTimeout: time.Second, ReadOnlyMode: true}, func(d *testServer) {
		d.make("/n", "")
		d.replica.set(func() { d.replica.held, d.replica.role = true, RoleNone })
		d.pass(2 * time.Second)
		c := d.dial()
		c.login(reading())
		back := func(after time.Duration) bool {
			_ = c.socket.Close()
			d.pass(after)
			again := reading()
			again.SessionID, again.Password = c.session, c.password
			c = d.dial()
			return c.login(again).SessionID != 0
		}
		if !back(9 * time.Second) {
			t.Error("it is gone after 9 s, want it to live for 10")
		}
		if back(12 * time.Second) {
			t.Error("it lives after 12 s, want it to end after 10")
		}
		synctest.Wait()
		if n := d.server.srv.localSessions.count(); n != 0 {
			t.Errorf("%d sessions are left", n)
		}
	})
}

// insideLocally is inside with local sessions.
func insideLocally(t *testing.T, o Options, test func(d *testServer)) {
	t.Helper()
	o.LocalSessions = true
	inside(t, o, func(d *testServer) {
		d.replica.do(command.Caller{}, &command.SetLevel{Level: command.LevelClickHouse})
		test(d)
	})
}

// ephemeral is the request for a node that ends with the session.
func ephemeral(path string) *jute.CreateRequest {
	m := create(path, "")
	m.Flags = command.FlagEphemeral
	return m
}

// back ends the connection of a client, attaches its session again, and returns the answer.
func (c *client) back(d *testServer) *jute.ConnectResponse {
	c.t.Helper()
	_ = c.socket.Close()
	synctest.Wait()
	again := d.dial()
	answer := again.login(&jute.ConnectRequest{SessionID: c.session, Password: c.password, TimeoutMS: 10_000})
	c.socket, c.frames = again.socket, again.frames
	return answer
}

// A session that only reads costs the cluster nothing: not when it is opened, renewed, attached again or closed.
func TestReadersCostNothing(t *testing.T) {
	insideLocally(t, Options{}, func(d *testServer) {
		d.make("/n", "x")
		d.replica.set(func() { d.replica.submitted, d.replica.taken, d.replica.touches = nil, 0, 0 })
		c := d.login()
		c.want(0, jute.OpGetData, watched("/n"))
		if answer := c.back(d); answer.SessionID != c.session {
			t.Errorf("the session is %#x on a new connection, was %#x", answer.SessionID, c.session)
		}
		c.want(0, jute.OpGetEphemerals, raw("\x00\x00\x00\x00"))
		c.want(0, jute.OpCloseSession, nil)
		c.wantClosed()
		if answer := c.back(d); answer.SessionID != 0 {
			t.Error("the session lives after it was closed")
		}
		for _, s := range d.replica.submitted {
			if s.command.Kind() != command.KindAttachSession { // the last one, which no longer exists
				t.Errorf("%v was submitted", s.command.Kind())
			}
		}
		if d.replica.touches != 0 {
			t.Errorf("%d times the leader was to be told of the client", d.replica.touches)
		}
	})
}

// The first write opens the session in the cluster, in one command, whether the write succeeds or not. The id stays,
// and so does everything that belongs to the connection. From then on, every member knows the session.
func TestFirstWriteOpensTheSession(t *testing.T) {
	for name, write := range map[string]func(c *client){
		"ephemeral": func(c *client) { c.want(0, jute.OpCreate, ephemeral("/e")) },
		"multi": func(c *client) {
			c.want(0, jute.OpMulti, many{&jute.MultiHeader{Type: jute.OpCreate, Err: -1}, ephemeral("/e"), ending{}})
		},
		"refused": func(c *client) { c.want(jute.CodeNodeExists, jute.OpCreate, create("/n", "")) },
		"garbled": func(c *client) { c.want(jute.CodeMarshallingError, jute.OpMulti, raw("\x00")) },
		"several": func(c *client) {
			first, second := c.send(jute.OpCreate, ephemeral("/e")), c.send(jute.OpCreate, create("/m", ""))
			if a, b := c.recv(), c.recv(); a.Xid != first || b.Xid != second || a.Err != 0 || b.Err != 0 {
				t.Errorf("two writes are answered %+v and %+v", a, b)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			insideLocally(t, Options{}, func(d *testServer) {
				d.make("/n", "")
				c := d.login()
				c.want(0, jute.OpExists, watched("/n"))
				if d.server.srv.knowsSession(c.session) {
					t.Fatal("the cluster knows a session that has not written")
				}
				write(c)
				if !d.server.srv.knowsSession(c.session) || d.server.srv.localSessions.count() != 0 {
					t.Fatal("the cluster does not know a session that has written")
				}
				d.make("/n/child", "")
				c.want(0, jute.OpExists, get("/n"))
				if answer := c.back(d); answer.SessionID != c.session {
					t.Error("the session is gone on a new connection")
				}
				c.want(0, jute.OpCloseSession, nil)
				if d.exists("/e") {
					t.Error("the ephemeral node has outlived its session")
				}
			})
		})
	}
}

// ending ends a multi.
type ending struct{}

// Append implements body.
func (ending) Append(b []byte) []byte { m := jute.MultiEnd(); return m.Append(b) }

// exists reports whether a node exists.
func (d *testServer) exists(path string) (is bool) {
	d.server.srv.notifier.read(func(v state.View) {
		_, code := v.Exists(&command.Caller{}, path)
		is = code == state.OK
	})
	return is
}

// After a first write with an unknown outcome, the session belongs to the cluster. It exists there or not, and so does
// what it has made with the write.
func TestFirstWriteIsLost(t *testing.T) {
	insideLocally(t, Options{}, func(d *testServer) {
		c := d.login()
		d.replica.set(func() { d.replica.lose = command.KindCreate })
		c.send(jute.OpCreate, ephemeral("/e"))
		c.wantClosed()
		if answer := c.back(d); answer.SessionID != c.session || !d.exists("/e") {
			t.Errorf("the write was done, but the session is %#x and the node there: %v", answer.SessionID, d.exists("/e"))
		}
	})
}

// While the disks of the cluster are full, a local session that tries to write goes on as before.
func TestFirstWriteWithoutRoom(t *testing.T) {
	insideLocally(t, Options{}, func(d *testServer) {
		c := d.login()
		d.replica.set(func() { d.replica.refuse = command.DiskFull })
		c.want(jute.CodeQuotaExceeded, jute.OpCreate, ephemeral("/e"))
		d.replica.set(func() { d.replica.refuse = nil })
		if answer := c.back(d); answer.SessionID != c.session {
			t.Error("the session is gone")
		}
		c.want(0, jute.OpCreate, ephemeral("/e"))
	})
}

// Where sessions must not own nodes, the creates of ephemeral nodes are refused in their turn, and nothing else is.
func TestNoEphemerals(t *testing.T) {
	insideLocally(t, Options{NoEphemerals: true}, func(d *testServer) {
		c := d.login()
		c.want(0, jute.OpCreate, create("/n", ""))
		c.want(jute.CodeEphemeralOnLocalSession, jute.OpCreate, ephemeral("/e"))
		numbered := ephemeral("/e")
		numbered.Flags = command.FlagEphemeralSequential
		c.want(jute.CodeEphemeralOnLocalSession, jute.OpCreate, numbered)
		c.want(jute.CodeBadArguments, jute.OpCreateTTL, &jute.CreateTTLRequest{CreateRequest: *ephemeral("/e"), TTL: 1})
		op := &jute.MultiHeader{Type: jute.OpCreate, Err: -1}
		for _, tt := range []struct {
			ops  many
			want []jute.ErrorCode
		}{
			{many{op, create("/m", ""), op, ephemeral("/e"), op, create("/o", ""), ending{}}, []jute.ErrorCode{0, jute.CodeEphemeralOnLocalSession, jute.CodeRuntimeInconsistency}},
			{many{op, create("/n", ""), op, ephemeral("/e"), ending{}}, []jute.ErrorCode{jute.CodeNodeExists, jute.CodeRuntimeInconsistency}},
		} {
			body := c.want(0, jute.OpMulti, tt.ops).body
			var want []byte
			for _, code := range tt.want {
				want = appendFailure(want, code)
			}
			if want = (ending{}).Append(want); !bytes.Equal(body, want) {
				t.Errorf("a multi is answered %x, want %x", body, want)
			}
		}
	})
}

// Below feature level 7, the cluster knows every session from the start, and every session can own nodes.
func TestLocalSessionsWaitForAllMembers(t *testing.T) {
	inside(t, Options{LocalSessions: true, NoEphemerals: true}, func(d *testServer) {
		c := d.login()
		if !d.server.srv.knowsSession(c.session) {
			t.Error("the cluster does not know the session")
		}
		c.want(0, jute.OpCreate, ephemeral("/e"))
	})
}

// A local session ends when there is no leader for long, because the age of the data that its client reads is unknown.
func TestLocalSessionWithoutALeader(t *testing.T) {
	insideLocally(t, Options{ElectionTimeout: time.Second}, func(d *testServer) {
		c := d.login()
		d.replica.set(func() { d.replica.role = RoleNone })
		d.pass(time.Second)
		c.wantNothing()
		d.pass(time.Second)
		c.wantClosed()
		d.replica.set(func() { d.replica.role = RoleFollower })
		if answer := c.back(d); answer.SessionID != c.session {
			t.Error("the session is gone after an election")
		}
	})
}

// A local session has one connection at a time. Pending requests of the previous connection no longer count, whether
// they are a write or the end of the session.
func TestLocalSessionMovesOn(t *testing.T) {
	r := newReplica()
	r.do(command.Caller{}, &command.SetLevel{Level: command.LevelClickHouse})
	door := NewSteppedServer(Options{Replica: r, Publisher: r, Pin: r, Clock: clock.Real{}, Random: bytes.NewReader(make([]byte, 32)), LocalSessions: true})
	connect := func(m *jute.ConnectRequest) *conn {
		c := newConn(door.srv, netip.AddrPort{}, silent{})
		c.receive(m.Append(nil), 0)
		c.advance(0)
		return c
	}
	request := func(op jute.OpCode, m body) []byte {
		return m.Append((&jute.RequestHeader{Xid: 1, Op: op}).Append(nil))
	}
	for name, late := range map[string][]byte{"write": request(jute.OpCreate, ephemeral("/e")), "end": request(jute.OpCloseSession, many{})} {
		first := connect(&jute.ConnectRequest{TimeoutMS: 10_000})
		second := connect(&jute.ConnectRequest{TimeoutMS: 10_000, SessionID: first.caller.Session, Password: make([]byte, 16)})
		first.receive(late, 0)
		first.advance(0)
		if len(r.submitted) != 0 || first.phase != phaseFinished {
			t.Errorf("%s: an old connection has submitted %d commands, and is in phase %d", name, len(r.submitted), first.phase)
		}
		second.receive(request(jute.OpCreate, ephemeral("/"+name)), 0)
		if len(r.submitted) != 1 {
			t.Errorf("%s: the new connection has submitted %d commands, want 1", name, len(r.submitted))
		}
		r.submitted = nil
	}
}

// A client that is refused leaves no session behind.
func TestLocalSessionOfARefusedClient(t *testing.T) {
	insideLocally(t, Options{ElectionTimeout: time.Second}, func(d *testServer) {
		c := d.login()
		_ = c.socket.Close()
		again := d.dial()
		again.sendFrame((&jute.ConnectRequest{SessionID: c.session, Password: c.password, TimeoutMS: 10_000, LastZxidSeen: 1 << 60}).Append(nil))
		again.wantClosed()
		d.pass(12 * time.Second)
		if n := d.server.srv.localSessions.count(); n != 0 {
			t.Errorf("%d sessions are left", n)
		}
	})
}

// A first write that was certainly not done leaves the session local, even if others were behind it.
func TestFirstWriteIsNotDone(t *testing.T) {
	for _, reason := range []error{command.NotDone, command.DiskFull} {
		insideLocally(t, Options{}, func(d *testServer) {
			c := d.login()
			d.replica.set(func() { d.replica.held = true })
			c.send(jute.OpCreate, ephemeral("/e"))
			c.send(jute.OpCreate, ephemeral("/f"))
			synctest.Wait()
			for _, s := range d.replica.pending() {
				s.done(state.Result{}, reason)
			}
			c.wantClosed()
			d.replica.set(func() { d.replica.held, d.replica.taken = false, len(d.replica.submitted) })
			if answer := c.back(d); answer.SessionID != c.session {
				t.Errorf("%v: the session is gone", reason)
			}
			c.want(0, jute.OpCreate, ephemeral("/e"))
		})
	}
}

// A read-only session cannot be opened in a cluster whose members do not understand how. Its client gets a new one.
func TestReadOnlySessionInAnOldCluster(t *testing.T) {
	inside(t, Options{ElectionTimeout: time.Second, ReadOnlyMode: true, LocalSessions: true}, func(d *testServer) {
		d.make("/n", "")
		d.replica.set(func() { d.replica.role = RoleNone })
		d.pass(2 * time.Second)
		c := d.dial()
		c.login(reading())
		d.replica.set(func() { d.replica.role = RoleFollower })
		c.wantClosed()
		if answer := c.back(d); answer.SessionID != 0 {
			t.Errorf("the session %#x goes on below feature level 7", answer.SessionID)
		}
	})
}

// While the first write is pending, the leader may have the session before this member knows. The member already
// reports to the leader that the client is alive.
func TestTouchedDuringFirstWrite(t *testing.T) {
	insideLocally(t, Options{}, func(d *testServer) {
		c := d.login()
		d.replica.set(func() { d.replica.held, d.replica.touches = true, 0 })
		c.send(jute.OpCreate, ephemeral("/e"))
		d.pass(time.Second)
		c.send(jute.OpPing, nil)
		synctest.Wait()
		if d.replica.touches != 1 {
			t.Errorf("the leader was told of the client %d times, want once", d.replica.touches)
		}
	})
}

// The cluster opens no more sessions than its limit. The other clients can still read.
func TestFirstWriteOfOneTooMany(t *testing.T) {
	insideLocally(t, Options{MaxSessions: 2}, func(d *testServer) {
		one, two := d.login(), d.login()
		d.replica.do(command.Caller{}, &command.OpenSession{ID: 5, Timeout: 10_000})
		one.want(0, jute.OpCreate, ephemeral("/one"))
		two.send(jute.OpCreate, ephemeral("/two"))
		two.wantClosed()
		if answer := two.back(d); answer.SessionID != two.session || d.exists("/two") {
			t.Error("the session is gone, or more than there may be")
		}
		one.want(0, jute.OpCloseSession, nil)
		two.want(0, jute.OpCreate, ephemeral("/two"))
	})
}

// If the first write of a session took too long, or the leader does not confirm the session, the connection ends after
// the answer to the write.
func TestUnconfirmedFirstWrite(t *testing.T) {
	for name, c := range map[string]struct {
		wait       time.Duration
		deaf, ends bool
	}{"in time": {3 * time.Second, false, false}, "late": {3400 * time.Millisecond, false, true}, "not confirmed": {time.Second, true, true}} {
		insideLocally(t, Options{}, func(d *testServer) {
			client := d.login()
			d.replica.set(func() { d.replica.held, d.replica.deaf = true, c.deaf })
			client.send(jute.OpCreate, ephemeral("/e"))
			d.pass(c.wait)
			client.sendAs(jute.XidPing, jute.OpPing, nil)
			client.wantNothing()
			d.replica.set(func() { d.replica.held = false })
			if r := client.recv(); r.Err != jute.CodeOK {
				t.Errorf("%s: the write is answered with %d", name, r.Err)
			}
			if c.ends {
				client.wantClosed()
			} else if r := client.recv(); r.Xid != jute.XidPing {
				t.Errorf("%s: the ping is answered with %+v", name, r)
			}
		})
	}
}

// A local session does not get the id of a session that the cluster knows.
func TestTakenIDOfALocalSession(t *testing.T) {
	insideLocally(t, Options{}, func(d *testServer) {
		taken := d.server.srv.ids().next + 1
		d.replica.do(command.Caller{}, &command.OpenSession{ID: taken, Timeout: 10_000})
		if c, want := d.login(), taken|(1<<counterBits-1)+1; c.session != want { // The ids beside it may be taken too.
			t.Errorf("session %#x, want %#x, because %#x is taken", c.session, want, taken)
		}
	})
}

// TestAttachLocalSession: a local session that moves to a new connection has the timeout that the client asks for
// there.
func TestAttachLocalSession(t *testing.T) {
	l := &localSessions{byID: map[int64]*localSession{7: {timeoutMS: 4000, generation: 2, untilNS: 9}}}
	result, known := l.attach(&command.AttachSession{ID: 7, Timeout: 8000})
	if s := l.byID[7]; !known || result == nil || s.timeoutMS != 8000 || s.untilNS != math.MaxInt64 || s.generation != 3 {
		t.Errorf("it becomes %+v, with the result %+v", s, result)
	}
	if result, known := l.attach(&command.AttachSession{ID: 7, Password: [command.PasswordSize]byte{1}}); !known || result != nil {
		t.Errorf("with a wrong password: %+v, %v", result, known)
	}
}
