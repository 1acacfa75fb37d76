package zk

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// ensemble has the voters 1 and 2, a learner 3 and an observer 4.
func ensemble() state.Membership {
	return state.NewMembership([]state.Member{
		{ID: 101, Number: 1, PeerURLs: []string{"https://a:2380"}}, {ID: 102, Number: 2, PeerURLs: []string{"https://b:2380"}},
		{ID: 103, Number: 3, PeerURLs: []string{"https://c:2380"}, Role: command.Learner},
		{ID: 104, Number: 4, PeerURLs: []string{"https://[::1]:2380"}, Role: command.Observer},
	})
}

// TestTranslateReconfig: what a request changes, in the form in which ZooKeeper's tools write it.
func TestTranslateReconfig(t *testing.T) {
	add := func(number uint64, role command.Role, url string) command.MemberChange {
		return command.MemberChange{Action: command.AddMember, Number: number, Role: role, PeerURLs: []string{url}}
	}
	remove := func(id uint64) command.MemberChange {
		return command.MemberChange{Action: command.RemoveMember, ID: id}
	}
	role := func(id uint64, r command.Role) command.MemberChange {
		return command.MemberChange{Action: command.SetRole, ID: id, Role: r}
	}
	move := func(id uint64, url string) command.MemberChange {
		return command.MemberChange{Action: command.SetPeerURLs, ID: id, PeerURLs: []string{url}}
	}
	same := "server.1=a:2380:1;1,server.2=b:2380:1;1,server.3=c:2380:1:observer;1,server.4=[::1]:2380:1:observer;1"
	for _, c := range []struct {
		joining, leaving string
		whole            string // instead of both
		want             []command.MemberChange
	}{
		{"server.5=e:2380:3888;2181", "", "", []command.MemberChange{add(5, command.Voter, "https://e:2380")}},
		{"server.5=E:2380:3888:Observer;0.0.0.0:2181 , 6=[::2]:1:2:participant;[::]:3", "", "", []command.MemberChange{add(5, command.Observer, "https://e:2380"), add(6, command.Voter, "https://[::2]:1")}},
		{"", "2, 4,77", "", []command.MemberChange{remove(102), remove(104)}},
		{"server.2=b:2380:3888;2181", "2", "", []command.MemberChange{remove(102), add(2, command.Voter, "https://b:2380")}},
		{same, "", "", nil},
		{"", "", "", nil},
		{"server.3=c:2380:1;1,server.1=a:2380:1:observer;1", "", "", []command.MemberChange{role(103, command.Voter), role(101, command.Observer)}},
		{"server.2=b:9:1:observer;1", "", "", []command.MemberChange{move(102, "https://b:9"), role(102, command.Observer)}},
		{"", "", "# all\nserver.1=a:2380:0:participant\nserver.5=e:1:2\nversion=100000000", []command.MemberChange{remove(102), remove(103), remove(104), add(5, command.Voter, "https://e:1")}},
		{"", "", same, nil},
	} {
		r := &jute.ReconfigRequest{Joining: c.joining, Leaving: c.leaving, Members: c.whole, Whole: c.whole != ""}
		got, code := translateReconfig(r, ensemble())
		if diff := cmp.Diff(c.want, got); diff != "" || code != jute.CodeOK {
			t.Errorf("%+v: %d, (-want +got)\n%s", r, code, diff)
		}
	}
}

func TestBadReconfigs(t *testing.T) {
	for _, c := range []struct {
		joining, leaving, whole string
		want                    jute.ErrorCode
	}{
		{joining: "server.5", want: jute.CodeBadArguments},
		{joining: "server.5=e:2380:3888", want: jute.CodeBadArguments}, // no port for clients
		{joining: "server.5=e:2380;2181", want: jute.CodeBadArguments},
		{joining: "server.5=e:2380:2380;2181", want: jute.CodeBadArguments},
		{joining: "server.5=e:2380:x;2181", want: jute.CodeBadArguments},
		{joining: "server.5=e:2380:1:king;2181", want: jute.CodeBadArguments},
		{joining: "server.5=e:2380:1;x", want: jute.CodeBadArguments},
		{joining: "server.5=:2380:1;1", want: jute.CodeBadArguments},
		{joining: "server.5=[::1:2380:1;1", want: jute.CodeBadArguments},
		{joining: "server.0=e:2380:1;1", want: jute.CodeBadArguments},
		{joining: "server.x=e:2380:1;1", want: jute.CodeMarshallingError},
		{joining: "server.5=e:65536:1;1", want: jute.CodeMarshallingError},
		{joining: "server.5=e:-1:1;1", want: jute.CodeMarshallingError},
		{leaving: "x", want: jute.CodeMarshallingError},
		{whole: "group.1=1:2", want: jute.CodeBadArguments},
	} {
		r := &jute.ReconfigRequest{Joining: c.joining, Leaving: c.leaving, Members: c.whole, Whole: c.whole != ""}
		if changes, code := translateReconfig(r, ensemble()); code != c.want || changes != nil {
			t.Errorf("%+v: %d, %v, want %d", r, code, changes, c.want)
		}
	}
}

// reconfigured reads the answer to a reconfig, and compares the configuration without its version, which it returns.
func (c *client) reconfigured(r reply, lines ...string) (version int64) {
	c.t.Helper()
	var m jute.GetDataResponse
	if r.Err != jute.CodeOK {
		c.t.Fatalf("the answer is %d", r.Err)
	}
	r.decode(c.t, &m)
	text, _, _ := strings.Cut(string(m.Data), "version=")
	if want := strings.Join(append(lines, ""), "\n"); text != want || m.Stat.Version != -1 {
		c.t.Errorf("the configuration is %q, version %d of the node, want %q", text, m.Stat.Version, want)
	}
	return m.Stat.Mzxid
}

// TestReconfig: the rights, the order of requests, and the answers.
func TestReconfig(t *testing.T) {
	const one, two = "server.1=a:1:0:participant", "server.2=b:1:0:participant"
	add := func(servers string) *jute.ReconfigRequest { return &jute.ReconfigRequest{Joining: servers, From: -1} }
	inside(t, Options{}, func(d *testServer) {
		c := d.login()
		c.want(jute.CodeReconfigDisabled, jute.OpReconfig, add("server.2=b:1:2;3"))
		// Where access lists do not count, every client may, so it is not disabled.
		d.replica.do(command.Caller{}, &command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.AddMember, ID: 1, PeerURLs: []string{"http://a:1"}}}})
		d.replica.do(command.Caller{}, &command.SetLevel{Level: command.LevelClickHouse})
		d.replica.do(command.Caller{}, &command.Declare{ID: 1, Settings: []command.SettingValue{{Setting: command.SettingSkipACL, Value: 1}}})
		c.want(0, jute.OpReconfig, add("server.2=b:1:2;3"))
	})
	number, o := byte(1), superOptions()
	o.MemberNumber = func() byte { return number }
	inside(t, o, func(d *testServer) {
		c, super := d.login(), d.login()
		super.auth(rootPassword)
		d.replica.do(command.Caller{}, &command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{
			{Action: command.AddMember, ID: 1, PeerURLs: []string{"http://a:1"}},
		}})
		super.want(jute.CodeNewConfigNoQuorum, jute.OpReconfig, add("server.2=b:1:2;3")) // not all know numbers
		d.replica.do(command.Caller{}, &command.SetLevel{Level: command.LevelUsers})
		c.want(jute.CodeNoAuth, jute.OpReconfig, add("server.2=b:1:2;3"))
		c.want(jute.CodeBadArguments, jute.OpReconfig, add("some thing"))
		c.want(0, jute.OpGetData, watched(configPath))

		// The writes around it take their places in the order of their zxids, also if all three come before the first
		// is done.
		d.replica.set(func() { d.replica.held = true })
		super.send(jute.OpCreate, create("/before", ""))
		super.send(jute.OpReconfig, add("server.2=b:1:2;3"))
		super.send(jute.OpCreate, create("/behind", ""))
		synctest.Wait()
		d.replica.set(func() { d.replica.held = false })
		before := super.recv().Zxid
		version := super.reconfigured(super.recv(), one, two)
		if behind := super.recv().Zxid; before >= version || version >= behind {
			t.Errorf("zxids %x, %x and %x, want them to rise", before, version, behind)
		}
		if got := c.events(); got != "M"+configPath {
			t.Errorf("events %s", got)
		}

		super.want(jute.CodeBadVersion, jute.OpReconfig, &jute.ReconfigRequest{Leaving: "2", From: version - 1})
		super.reconfigured(super.call(jute.OpReconfig, &jute.ReconfigRequest{From: version}), one, two)
		d.replica.set(func() { d.replica.unmade = 2 }) // as when the leader hands its office on
		super.reconfigured(super.call(jute.OpReconfig, &jute.ReconfigRequest{Leaving: "2", From: version}), one)
		super.want(jute.CodeBadArguments, jute.OpReconfig, &jute.ReconfigRequest{Leaving: "1", From: -1})
		d.replica.set(func() { d.replica.verdict = command.QuorumAtRisk })
		super.want(jute.CodeNewConfigNoQuorum, jute.OpReconfig, add("server.2=b:1:2;3"))
		super.want(0, jute.OpCreate, create("/after", ""))

		// With the answer to a reconfig that removes this member, the connection ends.
		d.replica.set(func() { d.replica.verdict = command.Proceed })
		number = 0
		super.reconfigured(super.call(jute.OpReconfig, add("server.3=c:1:2;3")), one, "server.3=c:1:0:participant")
		super.wantClosed()
	})
}

// TestReconfigTellsWhereClientsGo: clients that read the configuration find a new member before it has started. But its
// address is not published if it would be the only one: then these clients would all go to the new member.
func TestReconfigTellsWhereClientsGo(t *testing.T) {
	const two, three = "server.2=b:1:0:participant", "server.3=c:1:0:observer"
	add := &jute.ReconfigRequest{Joining: "server.2=b:1:2;3,server.3=c:1:2:observer;d:4", From: -1}
	for one, want := range map[string][]string{";a:2181": {two + ";b:3", three + ";d:4"}, "": {two, three}} {
		inside(t, superOptions(), func(d *testServer) {
			super := d.login()
			super.auth(rootPassword)
			for _, cmd := range []command.Command{
				&command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.AddMember, ID: 1, PeerURLs: []string{"http://a:1"}}}},
				&command.SetLevel{Level: command.LevelUsers},
				&command.PublishMember{ID: 1, Name: "n1", ZooKeeper: strings.TrimPrefix(one, ";")},
			} {
				d.replica.do(command.Caller{}, cmd)
			}
			lines := append([]string{"server.1=a:1:0:participant" + one}, want...)
			super.reconfigured(super.call(jute.OpReconfig, add), lines...)
			super.reconfigured(super.call(jute.OpReconfig, add), lines...)
			if one != "" { // The port is corrected before the server has started.
				super.reconfigured(super.call(jute.OpReconfig, &jute.ReconfigRequest{Joining: "server.2=b:1:2;5", From: -1}), lines[0], two+";b:5", lines[2])
			}
			super.want(0, jute.OpCreate, create("/after", ""))
		})
	}
}

// reconfigurable gives a server one member, and all members understand reconfigs.
func (d *testServer) reconfigurable() {
	d.replica.do(command.Caller{}, &command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.AddMember, ID: 1, PeerURLs: []string{"http://a:1"}}}})
	d.replica.do(command.Caller{}, &command.SetLevel{Level: command.LevelUsers})
}

// TestReconfigIsDisabled: if there can be a super user of any kind, a client without the right gets another error.
func TestReconfigIsDisabled(t *testing.T) {
	for _, c := range []struct {
		o    Options
		want jute.ErrorCode
	}{
		{Options{}, jute.CodeReconfigDisabled}, {superOptions(), jute.CodeNoAuth}, {Options{SuperSubject: "CN=root"}, jute.CodeNoAuth}, {Options{SASL: SASL{SuperUsers: []string{"root"}}}, jute.CodeNoAuth},
	} {
		inside(t, c.o, func(d *testServer) {
			d.reconfigurable()
			d.login().want(c.want, jute.OpReconfig, &jute.ReconfigRequest{Joining: "server.2=b:1:2;3", From: -1})
		})
	}
}

// TestReconfigOfStandalone: a second server could never connect. As a voter, it would cost the quorum.
func TestReconfigOfStandalone(t *testing.T) {
	inside(t, Options{Standalone: true}, func(d *testServer) {
		d.reconfigurable()
		d.replica.do(command.Caller{}, &command.SetLevel{Level: command.LevelClickHouse})
		d.replica.do(command.Caller{}, &command.Declare{ID: 1, Settings: []command.SettingValue{{Setting: command.SettingSkipACL, Value: 1}}})
		for _, line := range []string{"server.2=b:1:2;3", "server.2=b:1:2:observer;3"} {
			d.login().want(jute.CodeUnimplemented, jute.OpReconfig, &jute.ReconfigRequest{Joining: line, From: -1})
		}
	})
}

// TestReconfigWithoutLeader: a reconfig that cannot be proposed ends the connection. The requests before it are
// answered.
func TestReconfigWithoutLeader(t *testing.T) {
	inside(t, superOptions(), func(d *testServer) {
		d.reconfigurable()
		super := d.login()
		super.auth(rootPassword)
		d.replica.set(func() { d.replica.refuse = command.NoLeader })
		super.want(0, jute.OpExists, get("/"))
		super.send(jute.OpReconfig, &jute.ReconfigRequest{Joining: "server.2=b:1:2;3", From: -1})
		super.wantClosed()
	})
}

// TestClientAddresses: where clients reach a server, according to its line.
func TestClientAddresses(t *testing.T) {
	for line, want := range map[string]string{
		"b:1:2;3": "b:3", "b:1:2;0.0.0.0:3": "b:3", "b:1:2;d:4": "d:4", "b:1:2:observer;5": "b:5", "[::1]:1:2;3": "[::1]:3",
		"0.0.0.0:1:2;3": "0.0.0.0:3", "[::]:1:2;[::]:3": "[::]:3", "b:1:2;127.0.0.1:3": "", "b:1:2": "",
	} {
		if s, code := parseServer(line); s.clientAddress != want || code != jute.CodeOK || s.elections != 2 || s.hasClientPort != strings.Contains(line, ";") {
			t.Errorf("%s: %+v, %d, want the address %q", line, s, code, want)
		}
	}
}
