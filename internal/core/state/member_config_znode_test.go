package state

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestConfig follows /zookeeper/config through changes of the members, and through refusals.
func TestConfig(t *testing.T) {
	s := newStore(t)
	s.m.members = NewMembership([]Member{{ID: 9, Number: 1, PeerURLs: []string{"http://a:1"}}})
	internal, anybody := command.Caller{}, command.Caller{Protocol: command.ZooKeeper}
	super := command.Caller{Protocol: command.ZooKeeper, Identities: []command.Identity{{Scheme: "super"}}}
	want := func(when, text string, version int64) {
		t.Helper()
		data, stat, code := s.m.View().Data(&anybody, configPath)
		if text != "" {
			text += fmt.Sprintf("version=%x", version)
		}
		if string(data) != text || stat.Mzxid != version || stat.Version != -1 || code != OK {
			t.Errorf("%s: %q, %+v, %v, want %q", when, data, stat, code, text)
		}
	}
	try := func(want Code, c command.Caller, change *command.ChangeMembers) {
		t.Helper()
		if r := s.reconfigure(c, change); r.Code != want {
			t.Errorf("%+v ends with %v, want %v", change, r.Code, want)
		}
	}
	one := judged(command.MemberChange{Action: command.AddMember, ID: 2, Role: command.Observer, PeerURLs: []string{"https://[::1]:2", "https://b:2"}})
	want("alone", "", 0)
	try(NoAuth, anybody, one)
	want("after a refusal", "", 0)

	before := s.m.View().Zxid()
	try(OK, super, one)
	const two = "server.1=a:1:0:participant\nserver.2=[::1]:2:0:observer\n"
	want("with an observer", two, before+1)
	same(t, "events", s.out.Events, []Event{{Type: NodeDataChanged, Path: configPath, Zxid: before + 1, Seq: s.m.seq, ACL: s.m.node(configPath).acl.entries}})
	if z := s.m.View().Zxid(); z != before+1 {
		t.Errorf("the zxid is %x, want %x", z, before+1)
	}

	late := judged(command.MemberChange{Action: command.RemoveMember, ID: 2})
	late.Since = uint64(before) + 1
	try(BadVersion, internal, late)
	taken := judged(command.MemberChange{Action: command.AddMember, ID: 3, Number: 2, PeerURLs: []string{"http://c:1"}})
	try(MemberExists, internal, taken)
	s.must(OK, internal, &command.PublishMember{ID: 2, Name: "n2"})
	want("when nothing shows there", two, before+1)
	s.must(OK, internal, &command.PublishMember{ID: 2, Name: "n2", ZooKeeper: "b:2181"})
	want("when one tells where clients reach it", "server.1=a:1:0:participant\nserver.2=[::1]:2:0:observer;b:2181\n", before+2)

	late.Since += 2
	if _, since, code := s.m.View().MembersForChange(&anybody); since != late.Since || code != NoAuth {
		t.Errorf("anybody may change the members since %x: %v, want %x", since, code, late.Since)
	}
	if ms, since, code := s.m.View().MembersForChange(&super); since != late.Since || code != OK || len(ms.Members) != 2 {
		t.Errorf("the superuser may change %d members since %x: %v, want %x", len(ms.Members), since, code, late.Since)
	}
	try(OK, internal, late)
	want("alone again", "server.1=a:1:0:participant\n", before+3)
}

// TestFirstConfig: members that found a cluster together are in /zookeeper/config from the start.
func TestFirstConfig(t *testing.T) {
	m := NewCluster(1, []Member{{ID: 1, Number: 2, PeerURLs: []string{"http://b:1"}}, {ID: 2, Number: 1, PeerURLs: []string{"http://a:1"}}})
	if got, want := string(m.node(configPath).data), "server.1=a:1:0:participant\nserver.2=b:1:0:participant\nversion=0"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Members of a cluster of the first release have no numbers until all of them understand numbers. What is written until
// then is the same as in that release.
func TestLevelNumbersMembers(t *testing.T) {
	s := newStore(t)
	s.m.members = NewMembership([]Member{{ID: 9, Name: "a", PeerURLs: []string{"http://a:1"}}, {ID: 3, Name: "b", PeerURLs: []string{"http://b:1"}}})
	change := func(c command.MemberChange) Code { return s.reconfigure(command.Caller{}, judged(c)).Code }
	config := func() string {
		data, _, _ := s.m.View().Data(&command.Caller{Protocol: command.ZooKeeper}, configPath)
		return string(data)
	}
	zxid := s.m.zxid
	same(t, "add", change(command.MemberChange{Action: command.AddMember, ID: 5, PeerURLs: []string{"http://c:1"}}), OK)
	same(t, "add with a number", change(command.MemberChange{Action: command.AddMember, ID: 6, Number: 6, PeerURLs: []string{"http://d:1"}}), BadMemberChange)
	if format := uint64(snapshot(t, s.m).data[0][0]); config() != "" || s.m.zxid != zxid || format != firstFormat {
		t.Errorf("config %q, zxid %d after %d, snapshot of format %d", config(), s.m.zxid, zxid, format)
	}
	sameState(t, "loaded", reload(t, s.m), s.m)
	if _, _, code := s.m.View().MembersForChange(&command.Caller{}); code != QuorumAtRisk {
		t.Errorf("a reconfig may begin: %v", code)
	}

	s.ok(&command.SetLevel{Level: command.LevelUsers})
	same(t, "config", config(), fmt.Sprintf("server.1=c:1:0:participant\nserver.2=a:1:0:participant\nserver.3=b:1:0:participant\nversion=%x", zxid+1))
	same(t, "add again", change(command.MemberChange{Action: command.AddMember, ID: 7, PeerURLs: []string{"http://d:1"}}), OK)
	if added, _ := s.m.View().Members().ByID(7); added.Number != 4 {
		t.Errorf("the next member has number %d, want 4", added.Number)
	}
	s.audit()
	sameState(t, "loaded", reload(t, s.m), s.m)
}
