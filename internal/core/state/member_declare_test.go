package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// ensemble is a store at feature level 5 of a cluster with voters 1, 2 and 3, which have those numbers.
func ensemble(t testing.TB) *store { return ensembleOf(t, listOf("1=zk1", "2=zk2", "3=zk3")) }

// ensembleOf is a store at feature level 5 of a cluster of some servers, whose ids are their numbers.
func ensembleOf(t failer, servers []command.Server) *store {
	s := newStoreWith(t, command.Settings{TreePrefix: "/zk", TreeHistory: 600_000, QuotaBytes: 4000, TreeQuotaBytes: 1 << 20, ExtendedTypes: true})
	var members []Member
	for _, one := range servers {
		members = append(members, Member{ID: one.Number, Number: one.Number, Role: one.Role, PeerURLs: one.PeerURLs})
	}
	s.m.members = NewMembership(members)
	s.raise(command.LevelDeclarations)
	return s
}

// names declares the values that a member names for some settings.
func (s *store) names(id uint64, values ...command.SettingValue) {
	s.t.Helper()
	s.must(OK, command.Caller{}, &command.Declare{ID: id, Settings: values})
}

func quotaOf(bytes int64) command.SettingValue {
	return command.SettingValue{Setting: command.SettingQuotaBytes, Value: bytes}
}

// TestSettingsChange: a setting changes when all voters that name a value name the same one, and every voter has
// declared something.
func TestSettingsChange(t *testing.T) {
	s := ensemble(t)
	want := func(when string, bytes int64) {
		t.Helper()
		if got := s.m.settings.QuotaBytes; got != bytes {
			t.Fatalf("%s: the quota is %d, want %d", when, got, bytes)
		}
		same(t, when, reload(t, s.m).Digest(), s.m.Digest())
	}
	s.names(1, quotaOf(8000))
	s.names(2)
	want("the third has not been heard", 4000)
	s.names(3, quotaOf(4000))
	want("two name different values", 4000)
	s.names(3, quotaOf(8000))
	want("all that name one name the same", 8000)
	s.names(1)
	s.names(3)
	want("nobody names one any more", 8000)
	s.names(2, quotaOf(0))
	want("one names that there is none", 0)

	history := command.SettingValue{Setting: command.SettingTreeHistory, Value: 1000}
	s.names(1, history, command.SettingValue{Setting: command.SettingTreeQuotaBytes, Value: 5})
	if got := s.m.settings; got.TreeHistory != 1000 || got.TreeQuotaBytes != 5 || got.QuotaBytes != 0 {
		t.Errorf("the settings are %+v", got)
	}
	s.must(MemberNotFound, command.Caller{}, &command.Declare{ID: 9})
}

// TestAccessListsAreCheckedIfOneWants: access lists are checked if one voter wants it, and skipped if all do.
func TestAccessListsAreCheckedIfOneWants(t *testing.T) {
	s := ensemble(t)
	skip := func(on int64) command.SettingValue {
		return command.SettingValue{Setting: command.SettingSkipACL, Value: on}
	}
	for id, want := range []bool{false, false, true} {
		s.names(uint64(id+1), skip(1))
		same(t, "ACLs are skipped", s.m.settings.SkipACL, want)
	}
	s.names(2, skip(0))
	same(t, "ACLs are skipped when one wants them", s.m.settings.SkipACL, false)
}

// TestSettingsFollowMembers: only the declarations of voters count, and not those of former members.
func TestSettingsFollowMembers(t *testing.T) {
	s := ensemble(t)
	s.must(OK, command.Caller{}, judged(command.MemberChange{Action: command.SetRole, ID: 3, Role: command.Observer}))
	s.names(1, quotaOf(8000))
	s.names(2, quotaOf(4000))
	s.names(3, quotaOf(4000))
	s.must(OK, command.Caller{}, judged(command.MemberChange{Action: command.RemoveMember, ID: 2}))
	if got := s.m.settings.QuotaBytes; got != 8000 {
		t.Errorf("the quota is %d when the only voter names 8000", got)
	}
	if _, known := s.m.View().DeclarationOf(2); known {
		t.Error("what a removed member declared is still there")
	}
	s.must(OK, command.Caller{}, judged(command.MemberChange{Action: command.SetRole, ID: 3, Role: command.Voter}))
	if got := s.m.settings.QuotaBytes; got != 8000 {
		t.Errorf("the quota is %d when another voter names 4000", got)
	}
}

// TestRaisedQuotaEndsTheAlarm: a higher quota ends the alarm by itself. If it still leaves no room, nothing changes.
func TestRaisedQuotaEndsTheAlarm(t *testing.T) {
	s := ensemble(t)
	big := &command.Put{Key: "a", Value: make([]byte, 3900)}
	s.refused(NoSpace, big)
	s.names(1, quotaOf(3000))
	s.names(2)
	s.names(3)
	s.refused(NoSpace, &command.Put{Key: "b"})
	s.names(1, quotaOf(8000))
	s.ok(big)
	if alarms := s.m.View().Alarms(); len(alarms) > 0 {
		t.Errorf("alarms %v are on", alarms)
	}
	s.refused(NoSpace, big)
	s.names(1, quotaOf(1000))
	s.names(1, quotaOf(2000))
	if alarms := s.m.View().Alarms(); len(alarms) != 1 {
		t.Errorf("alarms %v are on, with 4 KB in a quota of 2 KB", alarms)
	}
}

// TestShorterHistory: when the history becomes shorter, older versions are forgotten with the same entry. When it
// becomes longer, nothing comes back.
func TestShorterHistory(t *testing.T) {
	s := ensemble(t)
	s.make("/p")
	rev := s.m.revision
	for range 10 {
		s.now += 5000
		s.want(OK, &command.SetData{Path: "/p", Version: -1})
	}
	read := func() Code {
		return s.m.View().Range(&command.Caller{}, &command.Range{Key: "/zk/p", Revision: rev}, &RangeResult{})
	}
	same(t, "with a history of 10 minutes", read(), OK)
	s.names(2)
	s.names(3)
	s.names(1, command.SettingValue{Setting: command.SettingTreeHistory, Value: 10_000})
	same(t, "with one of 10 seconds", read(), Compacted)
	s.names(1, command.SettingValue{Setting: command.SettingTreeHistory, Value: 600_000})
	same(t, "with one of 10 minutes again", read(), Compacted)
	auditMachine(t, s.m)
}

// Below feature level 5 the command is refused. Some member could read neither it nor a snapshot with its effect.
func TestDeclareWaitsForItsLevel(t *testing.T) {
	s := founded(t)
	s.raise(command.LevelDeclarations - 1)
	s.must(BadArguments, command.Caller{}, &command.Declare{ID: 2})
}
