package server

import (
	"context"
	"hash/crc32"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
)

// dataPrefix begins the text of the answer to askWithoutJoining if clients have written. Report.Data follows. Earlier
// releases have no report, and send and read only this text.
const dataPrefix = "data: "

// report returns what this member knows about its data now.
func (s *surveyor) report() (r cluster.Report) {
	m := s.m
	var term uint64
	m.replica.Store().Read(func(v state.View) {
		r = m.reportOf(v)
		r.Index, term = v.Index() // Inside an entry, the index lags. Each term begins with an empty one, so they match.
	})
	r.Starts, r.Seen = m.latestStarts, m.peerDirectories.Seen()
	status := m.replica.Status()
	r.Commit, r.Unapplied = status.Commit, status.Leader == 0 && status.Last > status.Commit
	index, committed := r.Index, m.disk.Boot.Hard.GetCommit()
	r.Replaying = index < committed
	if logged, err := m.disk.Log.Term(committed); r.Replaying && err == nil { // A fork must show before it is applied.
		index, term = committed, logged
	}
	r.Terms = termRanges(m.disk.Log, index, term)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Origin = s.origin
	return r
}

// termsMax limits the terms in a report, and sumsMax those for which an entry is read from the disk.
const termsMax, sumsMax = 64, 4

// termRanges returns the terms up to a committed entry, the latest first. If the log lacks that entry, it
// may have others that were never committed, so only the entry itself is known.
func termRanges(log *wal.Log, index, term uint64) (all []cluster.TermRange) {
	first, _ := log.Bounds()
	if logged, err := log.Term(index); err != nil || logged != term || index < first {
		return []cluster.TermRange{{Term: term, First: index, Last: index}}
	}
	for err := error(nil); err == nil && index >= first && len(all) < termsMax; term, err = log.Term(index) {
		start := first + uint64(sort.Search(int(index-first), func(i int) bool {
			logged, err := log.Term(first + uint64(i))
			return err == nil && logged == term
		}))
		one := cluster.TermRange{Term: term, First: start, Last: index}
		if start < index && len(all) < sumsMax {
			if entries, err := log.Entries(start+1, start+2, math.MaxUint64); err == nil {
				one.Sum = crc32.ChecksumIEEE(entries[0].GetData())
			}
		}
		all, index = append(all, one), start-1
	}
	return all
}

func entryID(log *wal.Log, index uint64) (cluster.EntryID, error) {
	entries, err := log.Entries(index, index+1, math.MaxUint64)
	if err != nil {
		return cluster.EntryID{}, err
	}
	return cluster.NewEntryID(index, entries[0].GetTerm(), entries[0].GetData()), nil
}

// reportOf returns the part of a report that the state and the identity have.
func (m *member) reportOf(v state.View) cluster.Report {
	r := cluster.Report{
		Cluster: m.identity.ClusterID, Derived: m.agreed.Derived, Member: m.identity.MemberID,
		Directory: cluster.Fingerprint(m.identity.Directory), Revision: v.Revision(),
	}
	for _, one := range v.Members().Members {
		r.Members = append(r.Members, cluster.ReportedMember{
			ID: one.ID, Name: one.Name, URLs: reached(&m.cfg, one.PeerURLs), Voter: one.Role == command.Voter,
		})
	}
	if !v.IsUnused() {
		r.Data = describe(v)
	}
	return r
}

// describeData returns the answer to askWithoutJoining.
func (g *peerAdmission) describeData() transport.JoinResponse {
	r := transport.JoinResponse{Status: transport.JoinUnknown}
	g.replica.Store().Read(func(v state.View) {
		if !v.IsUnused() {
			r.Text = dataPrefix + describe(v)
		}
	})
	return r
}

// ask returns a survey with the flags of this member, and the reports of those that answer within surveyTimeout.
func (m *member) ask(ctx context.Context, others []config.Member) cluster.Survey {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	survey := cluster.Survey{Name: m.cfg.Name, URLs: m.cfg.InitialAdvertisePeerURLs}
	if m.cfg.ByName() {
		survey.Servers = len(m.cfg.InitialCluster)
	}
	listed := otherListed(&m.cfg)
	for _, answer := range m.askWithoutJoining(ctx, others, cluster.Proposal{Step: cluster.StepReport}) {
		if answer.err == nil {
			survey.Answers = append(survey.Answers, cluster.Answer{
				Report: answer.report(), From: answer.from, Address: answer.address,
				Listed: slices.ContainsFunc(listed, func(one config.Member) bool { return slices.Contains(one.PeerURLs, answer.address) }),
			})
		}
	}
	return survey
}

// askWithoutJoining asks other members about their clusters. The request has no name and no URLs, so that no member
// handles it as a request to join.
func (m *member) askWithoutJoining(ctx context.Context, others []config.Member, p cluster.Proposal) []joinAnswer {
	j := joiner{cfg: config.Config{ListenPeerURLs: m.cfg.ListenPeerURLs}, network: m.network, tls: m.tls}
	p.Derived = m.agreed.Derived
	return j.ask(ctx, others, p)
}

// report returns the report in an answer to cluster.StepReport, or what the answer says without one.
func (answer *joinAnswer) report() cluster.Report {
	if r, err := cluster.DecodeReport(answer.Founding); err == nil {
		return r
	}
	r := cluster.Report{Cluster: answer.Cluster, Derived: answer.derived()}
	if data, used := strings.CutPrefix(answer.Text, dataPrefix); used {
		r.Data = data
	}
	return r
}

// otherListed returns the members of --initial-cluster except this one.
func otherListed(cfg *config.Config) []config.Member {
	return slices.DeleteFunc(slices.Clone(cfg.InitialCluster), func(one config.Member) bool { return one.Name == cfg.Name })
}
