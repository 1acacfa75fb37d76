package join

import (
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// Answer is the answer from one address of another member, or the error.
type Answer struct {
	Address string
	transport.JoinResponse
	Err  error
	From string // the name of the other member
}

// ask sends a proposal to all addresses at once, and returns an answer or an error for each. It leaves out the pods in
// j.leavingPods that do not exist any more.
func (j *joiner) ask(ctx context.Context, others []config.Member, p cluster.Proposal) []Answer {
	return j.askAs(ctx, config.Member{Name: j.cfg.Name, PeerURLs: j.cfg.InitialAdvertisePeerURLs}, others, p)
}

// askReports asks for reports, without a name. So no cluster takes it for a request to join.
func (j *joiner) askReports(ctx context.Context, others []config.Member) []Answer {
	return j.askAs(ctx, config.Member{}, others, cluster.Proposal{Step: cluster.StepReport})
}

func (j *joiner) askAs(ctx context.Context, self config.Member, others []config.Member, p cluster.Proposal) []Answer {
	in := transport.JoinRequest{
		Founding:       p.Encode(),
		Dial:           j.network.Dial,
		Name:           self.Name,
		URLs:           self.PeerURLs,
		TLS:            j.tls,
		AllowClearText: config.EitherScheme(j.cfg.ListenPeerURLs),
		DialTimeout:    joinDialTimeout,
		Timeout:        joinTimeout,
	}
	var all []Answer
	for _, other := range slices.Concat(others, j.leavingPods) {
		for _, address := range other.PeerURLs {
			all = append(all, Answer{Address: address, From: other.Name})
		}
	}
	var asked errgroup.Group
	for i := range all {
		asked.Go(func() error {
			all[i].JoinResponse, all[i].Err = transport.AskToJoin(ctx, all[i].Address, in)
			return nil
		})
	}
	_ = asked.Wait() // The errors are in the answers.
	return slices.DeleteFunc(all, func(answer Answer) bool {
		optional := slices.ContainsFunc(j.leavingPods, func(one config.Member) bool { return one.Name == answer.From })
		return optional && answer.Err != nil && !errors.Is(answer.Err, transport.ErrSilent)
	})
}

// DataPrefix begins the text of the answer to Ask if clients have written. Report.Data follows. Earlier
// releases have no report, and send and read only this text.
const DataPrefix = "data: "

// Report returns the report in an answer to cluster.StepReport, or what the answer says without one.
func (answer *Answer) Report() cluster.Report {
	if r, err := cluster.DecodeReport(answer.Founding); err == nil {
		return r
	}
	r := cluster.Report{Cluster: answer.Cluster, Derived: answer.derived()}
	if data, used := strings.CutPrefix(answer.Text, DataPrefix); used {
		r.Data = data
	}
	return r
}

// OtherListed returns the members of --initial-cluster except this one.
func OtherListed(cfg *config.Config) []config.Member {
	return slices.DeleteFunc(slices.Clone(cfg.InitialCluster), func(one config.Member) bool { return one.Name == cfg.Name })
}

// HasOtherData reports whether an answer comes from a member with data.
func HasOtherData(answer Answer) bool {
	return answer.Err == nil && answer.Status != transport.JoinFounding && answer.Status != transport.JoinFoundingAccepted
}
