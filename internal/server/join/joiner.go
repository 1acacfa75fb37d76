package join

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// joinDialTimeout is short: machines that are yet to start do not answer, and each round of questions waits for
	// them.
	joinDialTimeout = time.Second
	joinTimeout     = 3 * time.Second
	// PauseMin is the first pause between two rounds of questions. It doubles up to pauseMax.
	PauseMin = 100 * time.Millisecond
	pauseMax = 2 * time.Second
	// foundingDelay is the time until the log says that founders are missing, and until a founder proposes although
	// another one should. Most start at the same moment.
	foundingDelay = time.Second
	// ReminderInterval is the time after which the log repeats what a member waits for.
	ReminderInterval = 30 * time.Second
)

var errNoData = errors.New("the other members have no data either")

// joiner finds out the identity of a member that has no data yet: it joins a cluster, or founds one with others.
type joiner struct {
	cfg      config.Config
	founding cluster.Founding // what the flags say; empty if this member may only join
	network  listen.Network
	tls      func() *tls.Config
	log      *slog.Logger
	// former is the old identity of this member, if its cluster has refused it with its data: see Again. Such a
	// member founds no cluster.
	former cluster.Identity
	// restored says that this member has restored data, and founds a cluster that begins with them: see FoundRestored.
	restored bool
	// imported describes restored data that are from a ZooKeeper. different has the founders with other restored data,
	// from their last answers.
	imported  ImportedData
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
	// dataMissing is the error of a RefuseBootstrap. With it, this member may only join, and tells the others that it
	// has data. With rescued backups, it may only join their cluster.
	dataMissing error
	rescued     []cluster.RescuedBackup
	// founds says that this member founds a cluster, because no other member has data.
	founds bool
	// ignoresMissing says that this member does not wait for missing founders any more: see Bootstrap and endWait.
	ignoresMissing bool
	missing        missingFounders
	wait           missingWait
	// logged is the last line about what this member waits for, and loggedAt its time.
	logged   string
	loggedAt time.Time
	// stopChecks ends the answers to health checks. It is nil until this member has to wait, and once lostData is set.
	stopChecks func()
	lostData   bool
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
	others := append(OtherListed(&j.cfg), j.claimants...)
	if j.cfg.InitialClusterState == config.StateExisting && len(others) == 0 {
		return 0, 0, fmt.Errorf("data directory %s is empty, and --initial-cluster names no other member to join: add the running members to it, or use "+
			"--initial-cluster-state new to form a cluster", j.cfg.DataDir)
	}
	if j.dataMissing != nil && len(others) == 0 {
		return 0, 0, j.dataMissing
	}
	// Founders have to answer each other. A refused connection does not prove that a member has no data, and a proxy,
	// as in a service mesh, accepts connections for members that are yet to start.
	if (j.cfg.AutoJoin || j.former.ClusterID != 0 || j.dataMissing != nil || j.cfg.InitialClusterState == config.StateNew) && len(others) > 0 {
		answers, err := j.serveQuestions(ctx)
		if err != nil {
			return 0, 0, err
		}
		defer answers()
	}
	if j.hasBackup() {
		defer j.runCalls(ctx, others)()
	}
	begun, interval := time.Now(), PauseMin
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
		j.guardRescued(ctx, others, &next)
		j.founder.setKnowsData(j.sawData || j.dataMissing != nil)
		switch {
		case ctx.Err() != nil:
			return 0, 0, ctx.Err()
		case j.former.ClusterID == 0 && !j.restored && dataAppeared(j.founder.directory):
			return 0, 0, ErrDataAppeared
		case begins && j.dataMissing == nil && !j.isOutdated(all):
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
			interval = PauseMin
			continue
		case len(next.missing) > 0 && time.Since(begun) < foundingDelay:
		default:
			if err := j.reportWait(&next); err != nil {
				return 0, 0, err
			}
		}
		j.pauseOrLearn(ctx, interval)
		if len(j.rescued) == 0 { // Otherwise older copies must hear of the backup soon: see callUnlisted.
			interval = min(2*interval, pauseMax)
		}
	}
}

// reportWait logs what this member waits for, and writes the file that okapi bootstrap needs.
func (j *joiner) reportWait(next *decision) error {
	err := j.missing.update(j.founder.directory.Path, next.missing) // First: the log names a command that needs the file.
	j.announceWait(next)
	return err
}

// close removes the files of the wait, and frees the ports at which health checks were answered.
func (j *joiner) close() {
	j.missing.remove(j.founder.directory.Path)
	j.endChecks()
}

func (j *joiner) endChecks() {
	if j.stopChecks != nil {
		j.stopChecks()
		j.stopChecks = nil
	}
}

// announceWait answers health checks from now on, and logs what this member waits for. It repeats the same line only
// after ReminderInterval. A member that has lost its data must not pass a readiness probe: a rolling restart would then
// stop a second member.
func (j *joiner) announceWait(next *decision) {
	if j.lostData = j.lostData || next.lostData; j.lostData {
		j.endChecks()
	} else if j.stopChecks == nil {
		j.stopChecks = answerChecks(j.network, &j.cfg)
	}
	if text := next.waitsFor + strings.Join(next.missing, ","); text != j.logged || time.Since(j.loggedAt) > ReminderInterval {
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
	listener, err := j.network.OpenPeerPort(&j.cfg)
	if err != nil {
		return nil, err
	}
	t := transport.New(transport.Options{
		Identity:         transport.Identity{ClusterID: noID, MemberID: noID},
		Listener:         listener,
		Dial:             j.network.Dial,
		TLS:              j.tls,
		AllowClearText:   config.EitherScheme(j.cfg.ListenPeerURLs),
		Handler:          noLinks{},
		Logger:           slog.New(slog.DiscardHandler),
		JoinRequestsOnly: true,
		Join: func(string, []string) transport.JoinResponse {
			if j.former.ClusterID != 0 || j.restored || j.dataMissing != nil {
				return transport.JoinResponse{Status: transport.JoinUnsure, Text: j.imported.Zxid}
			}
			return transport.JoinResponse{Status: j.founder.status(), Member: j.directoryID}
		},
		Founding: j.answerFounding,
		Expected: j.founder.expected,
	})
	return wait.RunUntilStop(ctx, func(ctx context.Context) { _ = t.Run(ctx) }), nil // A member that got no answer asks again.
}

// answerFounding answers another founder, or a survey. Restored or rescued data may be the last copy, so an empty
// cluster must hear of them, unless they are its own. Older copies of that cluster learn what it has committed.
func (j *joiner) answerFounding(message []byte) []byte {
	if p, err := cluster.DecodeProposal(message); err == nil && p.Step == cluster.StepReport && j.hasBackup() {
		report := cluster.Report{Cluster: noID, Derived: j.founding.ClusterID, Unapplied: true}
		if len(j.rescued) > 0 {
			report.Cluster, report.Commit = cmp.Or(j.rescued[0].ClusterID, noID), j.rescued[0].Index
		}
		for _, m := range OtherListed(&j.cfg) {
			report.Awaited = append(report.Awaited, cluster.ReportedMember{Name: m.Name, URLs: m.PeerURLs})
		}
		return report.Encode()
	}
	return j.founder.receive(message)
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
