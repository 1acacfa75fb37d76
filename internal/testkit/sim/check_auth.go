package sim

import (
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/testkit/model"
)

// authCheck proves that etcd's clients may do what the roles of their users permit, and nothing else.
//
//   - A command is decided by the rights at its place in the log, and the model says what they are. The client that
//     sent it gets that result. A refused command changes nothing.
//   - Reads, watches and keep-alives are decided by the rights at the view of the member that is asked.
//   - A client that knows a user's password gets a token. Every member accepts the token, also after restarts, until
//     the token key changes.
type authCheck struct {
	world *World
	// history has the rights after each entry that may have changed them, in order.
	history []rightsAt
	// secrets are the passwords, by their hashes.
	secrets map[string]string
	told    []toldCommand
	// refusedValues are the values of refused writes. They must not be in any key.
	refusedValues map[string]bool

	allowed, refused int // calls by users, for the report
}

// rightsAt has the rights since an entry.
type rightsAt struct {
	index  uint64
	rights model.Rights
	users  *state.Auth
}

// toldCommand is the result that a client got for its command.
type toldCommand struct {
	who  command.Caller
	zxid int64
	code state.Code
}

func newAuthCheck(w *World) authCheck {
	p := authCheck{world: w, secrets: map[string]string{}, refusedValues: map[string]bool{}}
	p.note(0, model.New())
	return p
}

func (p *authCheck) note(index uint64, m *model.Model) {
	p.history = append(p.history, rightsAt{index, m.Rights(), m.Auth()})
}

// applied records the rights after an entry, when the first member applies it.
func (p *authCheck) applied(index uint64, b *command.Batch) {
	if slices.ContainsFunc(b.Proposals, func(p command.Proposal) bool {
		return p.Command.Kind() == command.KindSetAuth || p.Command.Kind() == command.KindChangeUser || p.Command.Kind() == command.KindChangeRole
	}) {
		p.note(index, p.world.check.tree.model)
	}
}

// at returns the rights after an entry.
func (p *authCheck) at(index uint64) *rightsAt {
	behind := sort.Search(len(p.history), func(i int) bool { return p.history[i].index > index })
	return &p.history[behind-1]
}

// began returns the newest entry that any client has heard of. A member that is asked from now on must not refuse a
// call because it lacks that entry.
func (p *authCheck) began() uint64 { return p.world.check.acked.highest }

// loggedIn checks a member's answer to a login with name and password. floor is the result of began before the call.
func (p *authCheck) loggedIn(n *node, floor uint64, name, password string, err error) {
	users, want := p.at(n.applied).users, error(nil)
	switch user := users.User(name); {
	case !users.Enabled:
		want = auth.ErrOff
	case user == nil || p.secrets[user.PasswordHash] != password:
		want = auth.ErrPassword
	}
	if !isAuthAnswer(err) {
		return
	}
	if !errors.Is(err, want) || n.applied < floor {
		p.world.fail("member %d, at entry %d, answers %s with %q by %v; that must be by %v at entry %d at least",
			n.id, n.applied, name, password, err, want, floor)
	}
}

// tokenTaken checks which caller a member finds for a token.
func (p *authCheck) tokenTaken(n *node, floor uint64, t token, who command.Caller, err error) {
	users := p.at(n.applied).users
	if !isAuthAnswer(err) || !users.Enabled {
		return
	}
	good := t.key == users.TokenKey
	old := n.clock().WallMS-t.wallMS >= (tokenTTL - time.Second).Milliseconds()
	switch {
	case t.text == "":
		good = err == nil && who.User == ""
	case err == nil:
		good = good && who.User == t.user && who.AuthRevision == t.revision
	default:
		good = (!good || old) && n.applied >= floor
	}
	if !good {
		p.world.fail("member %d, at entry %d, takes the bearer of a token for %+v, %v; entry %d had been told; the token is %+v, the users are %+v",
			n.id, n.applied, who, err, floor, t, *users)
	}
}

// isAuthAnswer returns whether the error is an answer, and not the lack of one.
func isAuthAnswer(err error) bool {
	return err == nil || errors.Is(err, auth.ErrOff) || errors.Is(err, auth.ErrPassword) || errors.Is(err, auth.ErrToken)
}

// reads checks whether a caller was permitted to read or watch the keys [key, end) at a view.
func (p *authCheck) reads(v state.View, who *command.Caller, key, end string, got state.Code) {
	index, _ := v.Index()
	p.decided(who, got, p.at(index).rights.MayRead(who, key, end))
}

// keeps checks whether a caller was permitted to renew a lease at a view.
func (p *authCheck) keeps(v state.View, who *command.Caller, lease int64, got state.Code) {
	index, _ := v.Index()
	p.decided(who, got, p.at(index).rights.MayWrite(who, p.world.check.history.leaseKeys(lease, v.Revision())...))
}

func (p *authCheck) decided(who *command.Caller, got, want state.Code) {
	if forbids(got) != forbids(want) || forbids(want) && got != want {
		p.world.fail("%+v is answered with %d, by the rights it must be %d", *who, got, want)
	}
	p.count(who, got)
}

// writes records the result that a client got for a command that would have written value.
func (p *authCheck) writes(who command.Caller, value string, r state.Result) {
	p.told = append(p.told, toldCommand{who, r.Zxid, r.Code})
	if r.Code != state.OK {
		p.refusedValues[value] = true
	}
	p.count(&who, r.Code)
}

func (p *authCheck) count(who *command.Caller, code state.Code) {
	switch {
	case forbids(code):
		p.refused++
	case who.User != "":
		p.allowed++
	}
}

// forbids returns whether a code says that the caller lacks a right or is unknown.
func forbids(code state.Code) bool {
	return code == state.PermissionDenied || code == state.UserEmpty || code == state.AuthOld || code == state.UserNotFound
}

// end compares the results that clients got with the results in the log, and checks that no refused value was written.
func (p *authCheck) end() {
	for _, t := range p.told {
		if done := p.world.check.tree.command(t.zxid); done.code != t.code || done.by.User != t.who.User || done.by.AuthRevision != t.who.AuthRevision {
			p.world.fail("%+v is told that its command at zxid %#x came to %d; it came to %d, for %+v", t.who, t.zxid, t.code, done.code, done.by)
		}
	}
	h := &p.world.check.history
	for _, e := range slices.Concat(h.plain, h.tree) {
		if p.refusedValues[e.Value] {
			p.world.fail("value %q, the write of which was refused, is under key %q at revision %d", e.Value, e.Key, e.Revision)
		}
	}
}
