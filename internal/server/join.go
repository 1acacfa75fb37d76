package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// A member without data asks all members of --initial-cluster whether they have data, whatever --initial-cluster-state
// says. If one has, this member joins that cluster, and waits until the cluster expects it. Only if none has data does
// it found a cluster. A second cluster beside the first one would be noticed only when clients miss their writes.
//
// It also waits for members that do not answer: see join_missing.go.
const (
	// joinDialTimeout is short: machines that are yet to start do not answer, and each round of questions waits for
	// them.
	joinDialTimeout = time.Second
	joinTimeout     = 3 * time.Second
	joinPauseMin    = 100 * time.Millisecond
	joinPauseMax    = 2 * time.Second
	// foundingDelay is the time until the log says that founders are missing, and until a founder proposes although
	// another one should. Most start at the same moment.
	foundingDelay = time.Second
	// joinReminder is the time after which the log repeats what a member waits for.
	joinReminder = 30 * time.Second
)

var errNoData = errors.New("the other members have no data either")

// joiner finds out the identity of a member that has no data yet: it joins a cluster, or founds one with others.
type joiner struct {
	cfg      config.Config
	founding cluster.Founding // what the flags say; empty if this member may only join
	network  Network
	tls      func() *tls.Config
	log      *slog.Logger
	// former is the old identity of this member, if its cluster has refused it with its data: see join_again.go. Such a
	// member founds no cluster.
	former cluster.Identity
	// restored says that this member has restored data, and founds a cluster that begins with them: see foundRestored.
	restored bool
	// imported describes restored data that are from a ZooKeeper. different has the founders with other restored data,
	// from their last answers.
	imported  importedData
	different []otherData
	// takenOver says that no operator has chosen the restored data: they were in the data directory.
	takenOver bool
	// claimants are members of a cluster that has this member. Its flags do not name them.
	claimants []config.Member
	// leavingPods are pods that the StatefulSet will remove. If one still exists, it may have data.
	leavingPods []config.Member
	// directoryID is the random id of the data directory that this member will have. It also tells the founders apart.
	directoryID uint64
	// founder takes part in the agreement about a founding. agreeingSince is the time of the first round.
	founder       *founder
	agreeingSince time.Time
	// result is the record of the founding, for the data directory.
	result cluster.Acceptor
	// sawData says that a cluster with data has answered. If it is silent later, it may be restarting, and this member
	// must not found a second one.
	sawData bool
	// founds says that this member founds a cluster, because no other member has data.
	founds bool
	// ignoresMissing says that this member does not wait for missing founders any more: see Bootstrap and endWait.
	ignoresMissing bool
	missing        missingFounders
	wait           missingWait
	// logged is the last line about what this member waits for, and loggedAt its time.
	logged   string
	loggedAt time.Time
	// stopChecks ends the answers to health checks. It is nil until this member has to wait.
	stopChecks func()
}

// joinAnswer is the answer from one address of another member, or the error.
type joinAnswer struct {
	address string
	transport.JoinResponse
	err  error
	from string // the name of the other member
}

// findIdentity returns the ids of the cluster and of this member. It waits until they are decided. With --statefulset
// it reads the list of pods again from time to time, because their number may change meanwhile.
func (j *joiner) findIdentity(ctx context.Context, m *member) (clusterID, memberID uint64, err error) {
	interval := never
	if m.cfg.StatefulSet != "" {
		interval = podsRefreshInterval
	}
	defer j.close()
	for {
		j.leavingPods = m.leavingPods
		if err := j.prepare(ctx, m.cfg); err != nil {
			return 0, 0, err
		}
		limited, stop := context.WithTimeout(ctx, interval)
		clusterID, memberID, err = j.askUntilDecided(limited)
		stop()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return clusterID, memberID, err
		}
		if err := m.findPods(ctx); err != nil {
			return 0, 0, err
		}
	}
}

// prepare derives the cluster that this member may found. If it may only join one, j.founding stays empty.
func (j *joiner) prepare(ctx context.Context, cfg config.Config) (err error) {
	j.cfg, j.founding = cfg, cluster.Founding{}
	if cfg.AutoJoin && !slices.ContainsFunc(cfg.InitialCluster, func(one config.Member) bool { return one.Name == cfg.Name }) {
		j.cfg.InitialClusterState = config.StateExisting // It is not one of the founders.
	}
	if j.cfg.InitialClusterState == config.StateNew {
		names := dnsWait{log: j.log, lookUp: net.LookupHost}
		j.founding, err = names.deriveFounding(ctx, cfg)
	}
	if err != nil || j.founding.ClusterID == 0 {
		return err
	}
	if err := j.founder.load(j.founding.ClusterID, j.founding.Self.ID, j.directoryID); err != nil {
		return err
	}
	j.directoryID = j.founder.current().Self.Directory
	return nil
}

// askUntilDecided asks the members of --initial-cluster again and again, until the ids of this member are decided.
func (j *joiner) askUntilDecided(ctx context.Context) (clusterID, memberID uint64, err error) {
	others := append(otherListed(&j.cfg), j.claimants...)
	if j.cfg.InitialClusterState == config.StateExisting && len(others) == 0 {
		return 0, 0, fmt.Errorf("data directory %s is empty, and --initial-cluster names no other member to join: add the running members to it, or use "+
			"--initial-cluster-state new to form a cluster", j.cfg.DataDir)
	}
	// Founders have to answer each other. A refused connection does not prove that a member has no data, and a proxy,
	// as in a service mesh, accepts connections for members that are yet to start.
	if (j.cfg.AutoJoin || j.former.ClusterID != 0 || j.cfg.InitialClusterState == config.StateNew) && len(others) > 0 {
		answers, err := j.serveQuestions(ctx)
		if err != nil {
			return 0, 0, err
		}
		defer answers()
	}
	begun, interval := time.Now(), joinPauseMin
	for {
		j.ignoresMissing = j.ignoresMissing || j.missing.takeBootstrap(j.founder.directory.Path)
		all := j.ask(ctx, others, cluster.Proposal{Derived: j.founding.ClusterID})
		if j.restored {
			j.compareRestored(all)
		}
		begins, err := j.learnResult(all)
		if err != nil {
			return 0, 0, err
		}
		next := j.decide(all)
		j.founder.setKnowsData(j.sawData)
		switch {
		case ctx.Err() != nil:
			return 0, 0, ctx.Err()
		case j.former.ClusterID == 0 && !j.restored && dataAppeared(j.founder.directory):
			return 0, 0, errDataAppeared
		case begins && !j.isOutdated(all):
			return j.beginFounding()
		case next.member != 0:
			return j.joinCluster(all, &next)
		case next.waitsFor == "":
			if done, err := j.found(ctx, others, all); err != nil {
				return 0, 0, err
			} else if done {
				return j.beginFounding()
			}
			interval = j.roundPause()
		case len(next.missing) > 0 && j.waitedEnough(all, next.missing, time.Now()):
			j.endWait(next.missing)
			interval = joinPauseMin
			continue
		case len(next.missing) > 0 && time.Since(begun) < foundingDelay:
		default:
			if err := j.reportWait(&next); err != nil {
				return 0, 0, err
			}
		}
		j.pauseOrLearn(ctx, interval)
		interval = min(2*interval, joinPauseMax)
	}
}

// reportWait logs what this member waits for, and writes the file that okapi bootstrap needs.
func (j *joiner) reportWait(next *joinDecision) error {
	err := j.missing.update(j.founder.directory.Path, next.missing) // First: the log names a command that needs the file.
	j.announceWait(next)
	return err
}

// close removes the files of the wait, and frees the ports at which health checks were answered.
func (j *joiner) close() {
	j.missing.remove(j.founder.directory.Path)
	if j.stopChecks != nil {
		j.stopChecks()
	}
}

// announceWait answers health checks from now on, and logs what this member waits for. It repeats the same line only
// after joinReminder. A member that has lost its data must not pass a readiness probe: a rolling restart would then
// stop a second member.
func (j *joiner) announceWait(next *joinDecision) {
	if j.stopChecks == nil && !next.lostData {
		j.stopChecks = answerChecks(j.network, &j.cfg)
	}
	if text := next.waitsFor + strings.Join(next.missing, ","); text != j.logged || time.Since(j.loggedAt) > joinReminder {
		j.loggedAt, j.logged = time.Now(), text
		j.log.Warn(j.describe()+" and waits: "+next.waitsFor, next.details...)
	}
}

// describe returns the beginning of a log line: why this member has to ask others.
func (j *joiner) describe() string {
	switch {
	case j.former.ClusterID != 0:
		return "this member joins again"
	case j.restored:
		return "this member has restored data"
	}
	return "this member has no data"
}

// serveQuestions opens the peer port, and tells other members without data whether this one has data. The caller calls
// stop before it opens the port itself.
func (j *joiner) serveQuestions(ctx context.Context) (stop func(), err error) {
	listener, err := j.network.openPeerPort(j.cfg.ListenPeerURLs)
	if err != nil {
		return nil, err
	}
	t := transport.New(transport.Options{
		Identity: transport.Identity{ClusterID: noID, MemberID: noID},
		Listener: listener, Dial: j.network.Dial, TLS: j.tls, AllowClearText: config.EitherScheme(j.cfg.ListenPeerURLs), Handler: noLinks{}, Logger: slog.New(slog.DiscardHandler),
		JoinRequestsOnly: true,
		Join: func(string, []string) transport.JoinResponse {
			if j.former.ClusterID != 0 || j.restored {
				return transport.JoinResponse{Status: transport.JoinUnsure, Text: j.imported.zxid}
			}
			return transport.JoinResponse{Status: j.founder.status(), Member: j.directoryID}
		},
		Founding: j.founder.receive, Expected: j.founder.expected,
	})
	ctx, cancel := context.WithCancel(ctx)
	var running errgroup.Group
	running.Go(func() error { return t.Run(ctx) })
	return func() { cancel(); _ = running.Wait() }, nil // A member that got no answer asks again.
}

var (
	// errOtherCluster and errJoinedLater say why an answer does not count for a member that joins its cluster again.
	errOtherCluster = errors.New("it belongs to another cluster")
	errJoinedLater  = errors.New("it joined the cluster after this member, and does not know the former data of this member")
	// errOtherMember says that another member answers at an address. DNS may have an old address, which another pod has
	// now.
	errOtherMember = errors.New("another member answers there: DNS may have an old address")
)

// noID is the cluster id and the member id of a member that has none yet.
const noID = 1

// noLinks is the handler of a transport that only answers questions. It has no methods, because no link is admitted.
type noLinks struct{ transport.Handler }

// ask sends a proposal to all addresses at once, and returns an answer or an error for each. It leaves out the pods in
// j.leavingPods that do not exist any more.
func (j *joiner) ask(ctx context.Context, others []config.Member, p cluster.Proposal) []joinAnswer {
	in := transport.JoinRequest{
		Founding: p.Encode(), Dial: j.network.Dial,
		Name: j.cfg.Name, URLs: j.cfg.InitialAdvertisePeerURLs, TLS: j.tls, AllowClearText: config.EitherScheme(j.cfg.ListenPeerURLs), DialTimeout: joinDialTimeout, Timeout: joinTimeout,
	}
	var all []joinAnswer
	for _, other := range slices.Concat(others, j.leavingPods) {
		for _, address := range other.PeerURLs {
			all = append(all, joinAnswer{address: address, from: other.Name})
		}
	}
	var asked errgroup.Group
	for i := range all {
		asked.Go(func() error {
			all[i].JoinResponse, all[i].err = transport.AskToJoin(ctx, all[i].address, in)
			return nil
		})
	}
	_ = asked.Wait() // The errors are in the answers.
	return slices.DeleteFunc(all, func(answer joinAnswer) bool {
		optional := slices.ContainsFunc(j.leavingPods, func(one config.Member) bool { return one.Name == answer.from })
		return optional && answer.err != nil && !errors.Is(answer.err, transport.ErrSilent)
	})
}

// rejectWrongAnswers gives an error to each answer that does not count, as if that address had not answered.
func (j *joiner) rejectWrongAnswers(all []joinAnswer) {
	for i := range all {
		answer := &all[i]
		founding := (answer.Status == transport.JoinFounding || answer.Status == transport.JoinFoundingAccepted) && answer.Member != 0
		switch {
		case answer.err != nil:
		case j.former.ClusterID != 0 && answer.Cluster != j.former.ClusterID:
			answer.err = errOtherCluster
		case j.former.ClusterID != 0 && answer.Status == transport.JoinExpected && answer.Member == j.former.MemberID:
			answer.err = errJoinedLater
		case founding && (answer.Member == j.directoryID || slices.ContainsFunc(all[:i], func(o joinAnswer) bool { return o.err == nil && o.Member == answer.Member && o.from != answer.from })):
			answer.err = errOtherMember
		}
	}
}

// joinDecision is what a member without data does next. If member is not 0, it joins that cluster under that id. If
// waitsFor is not empty, it waits and asks again. Otherwise it founds a cluster.
type joinDecision struct {
	cluster, member uint64
	waitsFor        string // for the log, with details
	details         []any
	unanswered      error    // why another member has not answered; errNoData if all have, and none has data
	missing         []string // founders that have not answered; nil if it waits for something else
	lostData        bool     // the cluster knows this member with another data directory
}

// decide decides from the answers of this round and from what earlier rounds have shown.
func (j *joiner) decide(all []joinAnswer) joinDecision {
	j.rejectWrongAnswers(all)
	next := j.evaluate(all)
	missing := next.missing
	next.missing = nil
	j.sawData = next.waitsFor != "" || j.sawData && !j.haveNoData(all, &next)
	switch {
	case next.member != 0 || next.waitsFor != "":
	case slices.ContainsFunc(all, func(answer joinAnswer) bool { return errors.Is(answer.err, transport.ErrSilent) }):
		next.waitsFor = "another member accepts connections but does not answer yet, perhaps because it still reads its data"
		next.details = []any{"reason", next.unanswered}
	case j.former.ClusterID != 0:
		next.waitsFor = "the cluster refused its old data, and does not answer now; start the other members. This member keeps its data until they accept it as a new one. " +
			"If they are a new cluster now, start this member with a new --data-dir, and keep the old one"
		next.details = []any{"reason", next.unanswered}
	case j.sawData:
		next.waitsFor = "a cluster with data answered before, but does not any more; start its members again. If their data are lost for good, restart all members that wait"
	case j.cfg.InitialClusterState == config.StateExisting:
		next.waitsFor = "it has to join a cluster, but no member of --initial-cluster has data; start those members, or, to found a new cluster, set --initial-cluster-state new"
		next.details = []any{"reason", next.unanswered}
	case !errors.Is(next.unanswered, errNoData):
		j.explainMissing(&next, all, missing)
	}
	return next
}

// haveNoData reports whether all other members have answered that they have no data.
func (j *joiner) haveNoData(all []joinAnswer, next *joinDecision) bool {
	silent := func(answer joinAnswer) bool {
		return answer.err != nil && !slices.ContainsFunc(all, func(o joinAnswer) bool { return o.err == nil && o.from == answer.from })
	}
	return errors.Is(next.unanswered, errNoData) && !slices.ContainsFunc(all, silent)
}

// evaluate decides from the answers of one round alone.
func (j *joiner) evaluate(all []joinAnswer) joinDecision {
	find := func(status transport.JoinStatus, matches func(answer joinAnswer) bool) *joinAnswer {
		i := slices.IndexFunc(all, func(answer joinAnswer) bool { return answer.err == nil && answer.Status == status && matches(answer) })
		if i < 0 {
			return nil
		}
		return &all[i]
	}
	anyAnswer := func(joinAnswer) bool { return true }
	// A member that joined later may expect this one, and not know that it had a data directory before.
	notTaken := func(answer joinAnswer) bool {
		return find(transport.JoinTaken, func(other joinAnswer) bool { return other.Cluster == answer.Cluster && other.Member == answer.Member }) == nil
	}
	// If an older release is among the founders, the cluster id is the derived one. This member then begins with them,
	// and need not wait until they serve.
	ofOtherCluster := func(answer joinAnswer) bool { return answer.Cluster != j.founding.ClusterID }
	urls := strings.Join(j.cfg.InitialAdvertisePeerURLs, ",")
	add, restore := fmt.Sprintf("okapi member add %s --peer-urls %s", telemetry.ShellWord(j.cfg.Name), telemetry.ShellWord(urls)), "(okapi snapshot restore)"
	if j.cfg.ByName() {
		restore = "(okapi zookeeper --import=DIR on each server)"
	}
	if answer := find(transport.JoinExpected, notTaken); answer != nil {
		return joinDecision{cluster: answer.Cluster, member: answer.Member}
	}
	if answer := find(transport.JoinTaken, anyAnswer); answer != nil {
		if j.cfg.ByName() {
			return joinDecision{lostData: true, waitsFor: "the cluster has this server with other data; start it with those. If they are lost, wait: this server gets the data from the others, once a " +
				"majority of the servers is up. If a majority has lost its data, stop all servers and start a new cluster with what is left " + restore, details: []any{"server", j.cfg.Name, "asked", answer.address}}
		}
		return joinDecision{lostData: true, waitsFor: "the cluster has this member with another data directory; start it with that one. If that one is lost, run the command where a member serves, to replace it. If a " +
			"majority of the members has lost its data, stop all members and start a new cluster with what is left (okapi snapshot restore)",
			details: []any{"member", answer.Text, "asked", answer.address, "command", fmt.Sprintf("okapi member replace %s %s --peer-urls %s", telemetry.ShellWord(cmp.Or(answer.Text, strconv.FormatUint(answer.Member, 16))), telemetry.ShellWord(j.cfg.Name), telemetry.ShellWord(urls))}}
	}
	if answer := find(transport.JoinUnknown, anyAnswer); answer != nil {
		if j.cfg.ByName() {
			return joinDecision{waitsFor: "the cluster does not have this server yet; give the other servers the new list of servers too, and restart them one by one. If they have had " +
				"that list before, add this server with reconfig, or run the command where one of them serves",
				details: []any{"server", j.cfg.Name, "asked", answer.address, "command", add}}
		}
		return joinDecision{waitsFor: "the cluster does not have this member yet; run the command where one of its members serves, to add it",
			details: []any{"asked", answer.address, "command", add}}
	}
	if answer := find(transport.JoinUnsure, ofOtherCluster); answer != nil {
		return joinDecision{waitsFor: "the cluster has data but does not serve; start its other members. If these are lost for good, stop all members and start a new cluster with what is left " +
			restore, details: []any{"asked", answer.address}}
	}
	next := joinDecision{unanswered: errNoData}
	answered := func(name string) bool {
		return slices.ContainsFunc(all, func(answer joinAnswer) bool { return answer.err == nil && answer.from == name })
	}
	leaveOut := j.ignoresMissing || slices.ContainsFunc(all, j.hasBegun)
	for _, answer := range all {
		switch {
		// The number of pods may just be changing.
		case j.cfg.AutoJoin && answer.err == nil && answer.derived() != j.founding.ClusterID && answer.derived() != noID:
			return joinDecision{unanswered: fmt.Errorf("%s has another --initial-cluster", answer.address)}
		case answer.err != nil && !leaveOut && !answered(answer.from):
			next.unanswered = fmt.Errorf("ask %s: %w", answer.address, answer.err)
			if !slices.Contains(next.missing, answer.from) {
				next.missing = append(next.missing, answer.from)
			}
		}
	}
	return next
}
