package upkeep

import (
	"context"
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

const (
	// replaceElections is the time after which a server that asks replaces a lost one, in election timeouts. The lost
	// one may only have restarted, and the other may have its number by mistake. By then, the lost one is connected
	// again.
	replaceElections = 10
	// followerFactor multiplies this time for a follower, which replaces a lost member only with --auto-join. The
	// leader knows best which members are connected, but the new member may not know the leader's address.
	followerFactor = 2
	// requestGapMax is the longest time between two requests of one attempt. After a longer one, the time starts again.
	requestGapMax = 30 * time.Second
)

// joinRequest has the times of the first and the last request to replace a member.
type joinRequest struct{ first, last time.Time }

// mayReplace reports whether a member with this name may take the place of a lost one without a command.
func (j *automaticJoins) mayReplace(name string, lost *state.Member) bool {
	if j.m.Config.ByName() {
		return isServer(name, lost) && j.m.Level() >= command.LevelDeclarations
	}
	// It may have no name yet, if it has never served.
	return j.m.Config.AutoJoin && (lost.Name == name || lost.Name == "")
}

// replace puts a new member in the place of a lost one, when the lost one has been gone for long enough. It reports
// whether it has done so. urls are those of the new member.
func (j *automaticJoins) replace(lost state.Member, urls []string) bool {
	asked, leads := j.askedFor(lost.ID, j.m.Clock.Now()), j.m.replica.Status().Leads
	delay := replaceElections * time.Duration(j.m.Config.ElectionTimeoutMS) * time.Millisecond
	if asked < delay || !leads && (j.m.Config.ByName() || asked < followerFactor*delay) {
		return false
	}
	if j.m.replica.Status().Leader == 0 {
		return false // The change would time out, and the member that asks would get no answer.
	}
	if j.m.Config.ByName() {
		urls = lost.PeerURLs // A server may call itself 0.0.0.0.
	}
	if !j.m.tryChanges(context.Background(),
		command.MemberChange{Action: command.RemoveMember, ID: lost.ID},
		command.MemberChange{Action: command.AddMember, Number: lost.Number, Role: lost.Role, PeerURLs: urls},
	) {
		return false
	}
	j.m.Log.Warn("a server came back without its data: a new member takes its place, and gets the data from the others", "server", lost.Name)
	return true
}

// forget ends the wait for a lost member, because it is connected again.
func (j *automaticJoins) forget(id uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.requests, id)
}

// askedFor records a request to replace a lost member, and returns the time since the first one.
func (j *automaticJoins) askedFor(lost uint64, now time.Time) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	a, known := j.requests[lost]
	if !known || now.Sub(a.last) > requestGapMax {
		a.first = now
	}
	a.last = now
	j.requests[lost] = a
	return now.Sub(a.first)
}
