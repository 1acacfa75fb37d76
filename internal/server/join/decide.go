package join

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/version"
)

// decision is what a member without data does next. If member is not 0, it joins that cluster under that id. If
// waitsFor is not empty, it waits and asks again. Otherwise it founds a cluster.
type decision struct {
	cluster, member uint64
	waitsFor        string // for the log, with details
	details         []any
	unanswered      error    // why another member has not answered; errNoData if all have, and none has data
	missing         []string // founders that have not answered; nil if it waits for something else
	lostData        bool     // this member is known to have had another data directory
}

// decide decides from the answers of this round and from what earlier rounds have shown.
func (j *joiner) decide(all []Answer) decision {
	j.rejectWrongAnswers(all)
	next := j.evaluate(all)
	missing := next.missing
	next.missing = nil
	j.sawData = next.waitsFor != "" || j.sawData && !j.haveNoData(all, &next)
	switch {
	case next.member != 0:
	case j.dataMissing != nil:
		next.waitsFor = cmp.Or(next.waitsFor, "it had data before, so it only joins a running cluster")
		next.details, next.lostData = append(next.details, "reason", j.dataMissing), true
	case next.waitsFor != "":
	case slices.ContainsFunc(all, func(answer Answer) bool { return errors.Is(answer.Err, transport.ErrSilent) }):
		next.waitsFor = "another member accepts connections but does not answer yet, perhaps because it still reads its data"
		next.details = []any{"reason", next.unanswered}
	case j.former.ClusterID != 0:
		next.waitsFor = "the cluster refused its old data, and does not answer now; " +
			"start the other members. This member keeps its data until they accept it as a new one. " +
			"If they are a new cluster now, start this member with a new --data-dir, and keep the old one"
		next.details = []any{"reason", next.unanswered}
	case j.sawData:
		next.waitsFor = "a cluster with data answered before, but does not any more; " +
			"start its members again. If their data are lost for good, restart all members that wait"
	case j.cfg.InitialClusterState == config.StateExisting:
		next.waitsFor = "it has to join a cluster, but no member of --initial-cluster has data; " +
			"start those members, or, to bootstrap a new cluster, set --initial-cluster-state new"
		next.details = []any{"reason", next.unanswered}
	case !errors.Is(next.unanswered, errNoData):
		j.explainMissing(&next, all, missing)
	}
	return next
}

// rejectWrongAnswers gives an error to each answer that does not count, as if that address had not answered.
func (j *joiner) rejectWrongAnswers(all []Answer) {
	for i := range all {
		answer := &all[i]
		founding := (answer.Status == transport.JoinFounding || answer.Status == transport.JoinFoundingAccepted) && answer.Member != 0
		switch {
		case answer.Err != nil:
		case j.former.ClusterID != 0 && answer.Cluster != j.former.ClusterID:
			answer.Err = errOtherCluster
		case j.former.ClusterID != 0 && answer.Status == transport.JoinExpected && answer.Member == j.former.MemberID:
			answer.Err = errJoinedLater
		case founding && (answer.Member == j.directoryID ||
			slices.ContainsFunc(all[:i], func(o Answer) bool { return o.Err == nil && o.Member == answer.Member && o.From != answer.From })):
			answer.Err = errOtherMember
		}
	}
}

// haveNoData reports whether all other members have answered that they have no data.
func (j *joiner) haveNoData(all []Answer, next *decision) bool {
	silent := func(answer Answer) bool {
		return answer.Err != nil && !slices.ContainsFunc(all, func(o Answer) bool { return o.Err == nil && o.From == answer.From })
	}
	return errors.Is(next.unanswered, errNoData) && !slices.ContainsFunc(all, silent)
}

// evaluate decides from the answers of one round alone.
func (j *joiner) evaluate(all []Answer) decision {
	find := func(status transport.JoinStatus, matches func(answer Answer) bool) *Answer {
		i := slices.IndexFunc(all, func(answer Answer) bool { return answer.Err == nil && answer.Status == status && matches(answer) })
		if i < 0 {
			return nil
		}
		return &all[i]
	}
	anyAnswer := func(Answer) bool { return true }
	// A member that joined later may expect this one, and not know that it had a data directory before.
	notTaken := func(answer Answer) bool {
		return find(transport.JoinTaken, func(other Answer) bool { return other.Cluster == answer.Cluster && other.Member == answer.Member }) == nil
	}
	// If an older release is among the founders, the cluster id is the derived one. This member then begins with them,
	// and need not wait until they serve.
	ofOtherCluster := func(answer Answer) bool { return answer.Cluster != j.founding.ClusterID }
	urls := strings.Join(j.cfg.InitialAdvertisePeerURLs, ",")
	add := fmt.Sprintf("okapi member add %s --peer-urls %s", telemetry.ShellWord(j.cfg.Name), telemetry.ShellWord(urls))
	const recovery = "follow " + version.Docs + "operating/recovery.md#a-lost-majority"
	if answer := find(transport.JoinExpected, notTaken); answer != nil {
		return decision{cluster: answer.Cluster, member: answer.Member}
	}
	if answer := find(transport.JoinTaken, anyAnswer); answer != nil {
		if j.cfg.ByName() {
			return decision{
				lostData: true,
				waitsFor: "the cluster has this server with other data; start it with those. " +
					"If they are lost, wait: this server gets the data from the others, once a " +
					"majority of the servers is up. If a majority has lost its data, " + recovery,
				details: []any{"server", j.cfg.Name, "asked", answer.Address},
			}
		}
		return decision{
			lostData: true,
			waitsFor: "the cluster has this member with another data directory; start it with that one. " +
				"If that one is lost, run the command where a member serves, to replace it. If a " +
				"majority of the members has lost its data, " + recovery,
			details: []any{
				"member",
				answer.Text,
				"asked",
				answer.Address,
				"command",
				fmt.Sprintf("okapi member replace %s %s --peer-urls %s", telemetry.ShellWord(cmp.Or(answer.Text, strconv.FormatUint(answer.Member, 16))),
					telemetry.ShellWord(j.cfg.Name), telemetry.ShellWord(urls)),
			},
		}
	}
	if answer := find(transport.JoinUnknown, anyAnswer); answer != nil {
		if j.cfg.ByName() {
			return decision{
				waitsFor: "the cluster does not have this server yet; " +
					"give the other servers the new list of servers too, and restart them one by one. If they have had " +
					"that list before, add this server with reconfig, or run the command where one of them serves",
				details: []any{"server", j.cfg.Name, "asked", answer.Address, "command", add},
			}
		}
		return decision{waitsFor: "the cluster does not have this member yet; run the command where one of its members serves, to add it",
			details: []any{"asked", answer.Address, "command", add}}
	}
	if answer := find(transport.JoinUnsure, ofOtherCluster); answer != nil {
		return decision{
			waitsFor: "the cluster has data but does not serve; start its other members. " +
				"If these are lost for good, " + recovery,
			details: []any{"asked", answer.Address},
		}
	}
	next := decision{unanswered: errNoData}
	answered := func(name string) bool {
		return slices.ContainsFunc(all, func(answer Answer) bool { return answer.Err == nil && answer.From == name })
	}
	leaveOut := j.ignoresMissing || slices.ContainsFunc(all, j.hasBegun)
	for _, answer := range all {
		switch {
		// The number of pods may just be changing.
		case j.cfg.AutoJoin && answer.Err == nil && answer.derived() != j.founding.ClusterID && answer.derived() != noID:
			return decision{unanswered: fmt.Errorf("%s has another --initial-cluster", answer.Address)}
		case answer.Err != nil && !leaveOut && !answered(answer.From):
			next.unanswered = fmt.Errorf("ask %s: %w", answer.Address, answer.Err)
			if !slices.Contains(next.missing, answer.From) {
				next.missing = append(next.missing, answer.From)
			}
		}
	}
	return next
}
