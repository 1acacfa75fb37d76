package join

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// Founders agree on a random cluster id before they begin: see cluster.Acceptor. The messages travel with the questions
// that members without data ask each other.
//
// Older releases do not know this agreement, and begin with the id that the flags give. If one of the founders runs
// such a release, the others take that id too.

// agreementLogDelay is the time after which the log says that the agreement lacks members.
const agreementLogDelay = 5 * time.Second

// founder has the promises and the result of this member in the agreement. It is safe for concurrent use.
type founder struct {
	directory cluster.Directory
	log       *slog.Logger
	// learned has a value when this member can continue at once: another founder has sent the result, or a cluster has
	// added this member.
	learned chan struct{}

	mu    sync.Mutex
	state cluster.Acceptor
	// knowsData says that another member has data. This one then makes no promise, because it must not found a cluster.
	// It still takes a result that names it, because the others may need it for their majority.
	knowsData bool
	dialedAs  uint64    // the last id under which a cluster has dialed this member
	lock      io.Closer // of the data directory; nil until something was written there
}

func newFounder(d cluster.Directory, log *slog.Logger) *founder {
	return &founder{directory: d, log: log, learned: make(chan struct{}, 1)}
}

// load prepares this member for the agreement about the cluster with the derived id. It loads the promises of an
// earlier start. Promises about a cluster with another derived id do not count.
func (f *founder) load(derived, member, directory uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state.Derived == derived && f.state.Self.Member == member {
		return nil
	}
	kept, err := f.directory.LoadAcceptor()
	if err != nil {
		return err
	}
	if f.state = kept; kept.Derived != derived || kept.Self.Member != member {
		f.state = cluster.Acceptor{Derived: derived, Self: cluster.FounderDirectory{Member: member, Directory: directory}}
	}
	return nil
}

// current returns the state of this founder.
func (f *founder) current() cluster.Acceptor {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

// setKnowsData sets whether another member has data.
func (f *founder) setKnowsData(knows bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.knowsData = knows
}

// answer applies a proposal, and returns the new state when it is durable.
func (f *founder) answer(p cluster.Proposal) (cluster.Acceptor, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.state.Answer(p)
	ignores := f.knowsData && p.Step != cluster.StepLearn
	if ignores || next.Promised == f.state.Promised && next.Accepted == f.state.Accepted && next.Agreed == f.state.Agreed {
		return f.state, nil
	}
	if f.lock == nil {
		lock, err := f.directory.Lock()
		if err != nil {
			return f.state, err
		}
		f.lock = lock
	}
	if err := f.directory.SaveAcceptor(next); err != nil {
		return f.state, fmt.Errorf("agree with the other initial members: %w", err)
	}
	f.state = next
	return next, nil
}

// receive answers the message of another founder.
func (f *founder) receive(message []byte) []byte {
	p, err := cluster.DecodeProposal(message)
	if err != nil {
		return nil
	}
	state, err := f.answer(p)
	if err != nil {
		f.log.Warn("this member cannot take part in the bootstrap of the cluster", "error", err)
		return nil
	}
	if state.Agreed {
		f.endPause()
	}
	return state.Encode()
}

// expected takes the id under which a cluster dials this member. If the id is new, the cluster has just added this
// member. A member that has lost its data is dialed under its old id again and again, and must not ask each time.
func (f *founder) expected(member uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dialedAs != member {
		f.dialedAs = member
		f.endPause()
	}
}

// endPause ends the pause of this member: see pauseOrLearn.
func (f *founder) endPause() {
	select {
	case f.learned <- struct{}{}:
	default:
	}
}

// setResult sets the result without the agreement. It becomes durable with the data directory.
func (f *founder) setResult(v cluster.FoundingValue) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state.Value, f.state.Agreed = v, true
}

// close releases the data directory.
func (f *founder) close() {
	if f.lock != nil {
		_ = f.lock.Close() // The end of the process releases it anyway.
	}
}

// status returns the answer to other members without data. It says whether this member has accepted a random cluster
// id.
func (f *founder) status() transport.JoinStatus {
	if f.current().Accepted != (cluster.Ballot{}) {
		return transport.JoinFoundingAccepted
	}
	return transport.JoinFounding
}

// Acceptor returns the state of the other founder, or the zero value if the answer has none.
func (answer *Answer) Acceptor() cluster.Acceptor {
	a, err := cluster.DecodeAcceptor(answer.Founding)
	if answer.Err != nil || err != nil {
		return cluster.Acceptor{}
	}
	return a
}

// derived returns the derived cluster id of the other member. For an older release, that is its cluster id.
func (answer *Answer) derived() uint64 { return cmp.Or(answer.Acceptor().Derived, answer.Cluster) }

// acceptors returns the states of the other founders of the same cluster. A founder with several addresses counts once.
func (j *joiner) acceptors(all []Answer) (found []cluster.Acceptor) {
	for i := range all {
		a := all[i].Acceptor()
		known := func(other cluster.Acceptor) bool { return other.Self.Member == a.Self.Member }
		if a.Derived != 0 && a.Derived == j.founding.ClusterID && !slices.ContainsFunc(found, known) {
			found = append(found, a)
		}
	}
	return found
}

// learnResult takes the result from the founders that know it. It reports whether this member now has a result that
// names it, so that it begins with an empty log.
func (j *joiner) learnResult(all []Answer) (begins bool, err error) {
	for _, a := range j.acceptors(all) {
		if a.Agreed {
			_, err = j.founder.answer(cluster.Proposal{Derived: a.Derived, Step: cluster.StepLearn, Value: a.Value})
		}
		if err != nil {
			return false, err
		}
	}
	return j.founder.current().Agreed, nil
}

// found founds a new cluster with the other founders. It returns false if they have not agreed yet. The caller then
// tries again.
func (j *joiner) found(ctx context.Context, others []config.Member, all []Answer) (done bool, err error) {
	switch own := j.founder.current(); {
	case len(others) == 0:
		j.founder.setResult(cluster.FoundingValue{Cluster: randomID(), Founders: []cluster.FounderDirectory{own.Self}})
	case own.Accepted == (cluster.Ballot{}) && j.othersUseDerivedID(all):
		j.founder.setResult(cluster.FoundingValue{Cluster: own.Derived})
	default:
		done, err = j.runRound(ctx, others, all)
		if !done && err == nil && time.Since(j.agreeingSince) > agreementLogDelay {
			j.announceWait(j.explainDisagreement(all))
		}
		return done, err
	}
	return true, nil
}

// explainDisagreement returns the log line of a founder that lacks a majority for its cluster.
func (j *joiner) explainDisagreement(all []Answer) *decision {
	var differing []string
	for i := range all {
		if id := all[i].Acceptor().Derived; id != 0 && id != j.founding.ClusterID {
			differing = append(differing, all[i].From)
		}
	}
	const condition = "it bootstraps a new cluster as soon as a majority of --initial-cluster has agreed on that, " +
		"or joins the one that others have bootstrapped; "
	next := &decision{waitsFor: condition + "start the other members"}
	switch {
	case j.restored:
		next.waitsFor = restoredWaits
	case len(differing) > 0:
		next.waitsFor = condition + "other members run with different settings: give all the same --initial-cluster and --initial-cluster-token"
		next.details = []any{"members", strings.Join(slices.Compact(differing), ",")}
	}
	next.waitsFor = j.cfg.RenameFlags(next.waitsFor)
	j.explainDifferent(next)
	return next
}

// roundPause returns the time until the next round of the agreement. Founders that propose at the same moment disturb
// each other, and slow disks make that likely. So the time is random, and grows while there is no result.
func (j *joiner) roundPause() time.Duration {
	return PauseMin + rand.N(1+min(time.Since(j.agreeingSince)/2, pauseMax))
}

// runRound runs one round of the agreement as the proposer. It returns false if there is no result yet.
func (j *joiner) runRound(ctx context.Context, others []config.Member, all []Answer) (done bool, err error) {
	known := j.acceptors(all)
	if j.agreeingSince.IsZero() {
		j.agreeingSince = time.Now()
	}
	before := func(a cluster.Acceptor) bool {
		return a.Self.Member < j.founding.Self.ID && slices.Contains(j.founding.Voters(), a.Self.Member)
	}
	if slices.ContainsFunc(known, before) && time.Since(j.agreeingSince) < foundingDelay {
		return false, nil // The voter with the lowest id proposes.
	}
	p := j.founder.current().Prepare(known)
	for _, next := range []func(answers []cluster.Acceptor) (cluster.Proposal, bool){
		func(answers []cluster.Acceptor) (cluster.Proposal, bool) {
			return p.Accept(j.founding.Voters(), answers, randomID())
		},
		func(answers []cluster.Acceptor) (cluster.Proposal, bool) {
			return p.Agreed(j.founding.Voters(), answers)
		},
	} {
		answers, err := j.propose(ctx, others, p)
		if err != nil {
			return false, err
		}
		var more bool
		if p, more = next(answers); !more {
			return false, nil
		}
	}
	_, err = j.propose(ctx, others, p)
	return j.founder.current().Agreed, err
}

// propose sends a proposal to all founders, this member first, and returns their answers.
func (j *joiner) propose(ctx context.Context, others []config.Member, p cluster.Proposal) ([]cluster.Acceptor, error) {
	own, err := j.founder.answer(p)
	if err != nil {
		return nil, err
	}
	return append(j.acceptors(j.ask(ctx, others, p)), own), nil
}

// othersUseDerivedID reports whether another founder has the derived id as its cluster id, because it runs an older
// release or has data of one.
func (j *joiner) othersUseDerivedID(all []Answer) bool {
	return slices.ContainsFunc(all, func(answer Answer) bool { return answer.Err == nil && answer.Cluster == j.founding.ClusterID })
}

// isOutdated reports whether the agreed result must not be used any more, because another member has data that
// contradict it. Either the cluster has removed this member, or the others have founded or restored another cluster
// before this member began.
func (j *joiner) isOutdated(all []Answer) bool {
	agreed := j.founder.current().Value.Cluster
	return slices.ContainsFunc(all, func(answer Answer) bool {
		switch {
		case answer.Err != nil || answer.Cluster == noID:
			return false
		case answer.Status == transport.JoinExpected:
			return answer.Cluster != agreed || answer.Member != j.founding.Self.ID
		case answer.Status == transport.JoinTaken || answer.Status == transport.JoinUnsure:
			return answer.Cluster != agreed
		}
		return answer.Status == transport.JoinUnknown
	})
}

// beginFounding returns the ids with which this member begins in the new cluster.
func (j *joiner) beginFounding() (clusterID, memberID uint64, err error) {
	j.result, j.founds = j.founder.current(), true
	return j.result.Value.Cluster, j.founding.Self.ID, nil
}

// joinCluster returns the ids with which this member joins a cluster that serves. It also takes over the record of how
// that cluster was founded.
func (j *joiner) joinCluster(all []Answer, next *decision) (clusterID, memberID uint64, err error) {
	j.result = cluster.Acceptor{Derived: next.cluster, Value: cluster.FoundingValue{Cluster: next.cluster}, Agreed: true}
	for i := range all {
		if a := all[i].Acceptor(); a.Agreed && a.Value.Cluster == next.cluster {
			j.result.Derived, j.result.Value = a.Derived, a.Value
		}
	}
	return next.cluster, next.member, nil
}

// pauseOrLearn waits for the interval. It returns early if this member may go on: see founder.learned.
func (j *joiner) pauseOrLearn(ctx context.Context, interval time.Duration) {
	timer := time.NewTimer(interval)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-j.founder.learned:
	case <-ctx.Done():
	}
}

// randomID returns a random id for a new cluster.
func randomID() uint64 { return cluster.ClusterID([]uint64{cluster.RandomID(), cluster.RandomID()}) }
