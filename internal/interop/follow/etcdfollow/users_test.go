package etcdfollow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// describeUsers returns everything that userChanges copies.
func describeUsers(a *state.Auth) string {
	text := fmt.Sprintln("on:", a.Enabled)
	for _, r := range a.Roles {
		text += fmt.Sprintln("role", r.Name, r.Permissions)
	}
	for _, u := range a.Users {
		text += fmt.Sprintln("user", u.Name, u.PasswordHash, u.NoPassword, u.Roles)
	}
	return text
}

// changeUsersAtRandom makes changes of users and roles. Many are refused. The user root keeps its kind of login, as an
// etcd with authentication wants it.
func changeUsersAtRandom(a *followtest.Member, r *rand.Rand) {
	a.Must(&command.ChangeUser{Action: command.AddUser, Name: "root", PasswordHash: "hash"})
	name := func(of string) string { return fmt.Sprint(of, r.IntN(3)) }
	for range r.IntN(60) {
		user := &command.ChangeUser{Action: command.UserAction(r.IntN(5)), Name: name("user"), PasswordHash: name("hash"), NoPassword: r.IntN(3) == 0, Role: name("role")}
		if r.IntN(4) == 0 {
			user = &command.ChangeUser{Action: command.GrantRole, Name: "root", Role: []string{"root", "role1"}[r.IntN(2)]}
		}
		a.Apply(command.Caller{}, user)
		a.Apply(command.Caller{}, &command.ChangeRole{Action: command.RoleAction(r.IntN(4)), Name: name("role"), Key: name("a"), End: name("b"), Use: command.KeyUse(r.IntN(3))})
		a.Apply(command.Caller{}, &command.SetAuth{Enabled: r.IntN(3) > 0})
	}
}

// TestUserChanges makes the users of one cluster those of another one. No change may be refused.
func TestUserChanges(t *testing.T) {
	for seed := range effort.Seeds(500, 2000) {
		r, here, there := rand.New(rand.NewPCG(seed, 0)), followtest.NewMember(), followtest.NewMember()
		changeUsersAtRandom(here, r)
		changeUsersAtRandom(there, r)
		users := func(a *followtest.Member) (now *state.Auth) {
			a.Read(func(v state.View) { now = v.Auth() })
			return now
		}
		before, want := describeUsers(users(here)), describeUsers(users(there))
		for _, c := range userChanges(users(here), users(there)) {
			if result := here.Apply(command.Caller{}, c); result.Code != state.OK {
				t.Errorf("seed %d: %+v: %v", seed, c, result.Code)
			}
		}
		if got := describeUsers(users(here)); got != want {
			t.Fatalf("seed %d: the users and roles were\n%s\nand are\n%s\nwant\n%s", seed, before, got, want)
		}
	}
}

// A leader has read the users, and is replaced. Either it changes none, or the next leader has to compare them again.
func TestUsersOfFormerLeader(t *testing.T) {
	for _, electionAt := range []command.Kind{command.KindNoteSource, command.KindChangeUser} {
		here := followtest.NewMember()
		here.Passes = func(c command.Command) bool {
			if c.Kind() == electionAt {
				here.Elections = 1
			}
			return true
		}
		f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
		err := f.setUsers(follow.InTerm(t.Context(), 1), &state.Auth{Revision: 2, Users: []state.User{{Name: "deleted", NoPassword: true}}})
		isBack, differ := usersOf(here).User("deleted") != nil, f.o.Records.Load().UsersDiffer
		if isLate := electionAt == command.KindChangeUser; isBack != isLate || differ != isLate || errors.Is(err, follow.ErrNotLeading) == isLate {
			t.Errorf("an election before %v: the user is back: %v; compared again: %v; error: %v", electionAt, isBack, differ, err)
		}
	}
}

// TestEtcdWantsUser: if the etcd refuses okapi for lack of a user, the error names the flag.
func TestEtcdWantsUser(t *testing.T) {
	for _, err := range []error{rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCAuthFailed} {
		if text := shorten(err).Error(); !strings.Contains(text, "--follow-etcd-user") {
			t.Errorf("%v: %s", err, text)
		}
	}
}

// refusingEtcd answers each read with an error.
type refusingEtcd struct {
	pb.UnimplementedKVServer
	err error
}

// Range implements pb.KVServer.
func (e refusingEtcd) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return nil, e.err
}

// Before etcd 3.7, only root may ask whether authentication is on. A refusal stops forwarding, and an outage does not.
func TestRefusalDistrustsUsers(t *testing.T) {
	for cause, want := range map[error]bool{
		rpctypes.ErrGRPCPermissionDenied: true, rpctypes.ErrGRPCUserEmpty: true, rpctypes.ErrGRPCAuthFailed: true, rpctypes.ErrGRPCNoLeader: false,
	} {
		here := followtest.NewMember()
		here.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: []string{"etcd"}, Cluster: 77})
		f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
		_, _, err := connectEtcd(t.Context(), &Servers{URLs: []string{"http://" + serveKV(t, refusingEtcd{err: cause})}})
		f.distrustUsers(t.Context(), err)
		if got := f.o.Records.Load().UsersDiffer; got != want {
			t.Errorf("after %v, forwarding waits: %v, want %v", cause, got, want)
		}
	}
}

// Until the first copy of the users, anybody may change them here. A change during that copy would stay unnoticed.
func TestUsersAreFixedDuringFirstCopy(t *testing.T) {
	here := followtest.NewMember()
	here.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: []string{"etcd1:2379"}, Cluster: 77})
	code := state.OK
	here.Passes = func(c command.Command) bool {
		if c.Kind() == command.KindChangeUser {
			here.Unlock() // Submit holds it.
			defer here.Lock()
			code = here.Apply(command.Caller{Protocol: command.Etcd}, &command.ChangeUser{Action: command.AddUser, Name: "stranger", NoPassword: true}).Code
		}
		return true
	}
	f := New(Options{Member: here, Records: follow.NewRecords(here, command.SourceEtcd, 1, follow.Flags{})})
	err := f.setUsers(t.Context(), &state.Auth{Revision: 2, Users: []state.User{{Name: "copied", NoPassword: true}}})
	if err != nil || code != state.FollowsEtcd || len(usersOf(here).Users) != 1 {
		t.Errorf("the copy returns %v, and a client's change %v. The users are %s", err, code, describeUsers(usersOf(here)))
	}
}
