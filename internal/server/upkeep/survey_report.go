package upkeep

import (
	"context"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// report returns what this member knows about its data now.
func (s *surveyor) report() (r cluster.Report) {
	m := s.m
	var term uint64
	m.replica.Store().Read(func(v state.View) {
		r = m.reportOf(v)
		r.Index, term = v.Index() // Inside an entry, the index lags. Each term begins with an empty one, so they match.
	})
	r.Starts, r.Seen = m.LatestStarts, m.PeerDirectories.Seen()
	status := m.replica.Status()
	r.Commit, r.Unapplied = status.Commit, status.Leader == 0 && status.Last > status.Commit
	index, committed := r.Index, m.Disk.Boot.Hard.GetCommit()
	r.Replaying = index < committed
	if logged, err := m.Disk.Log.Term(committed); r.Replaying && err == nil { // A fork must show before it is applied.
		index, term = committed, logged
	}
	s.mu.Lock()
	r.Origin = s.origin
	known := s.committed
	s.mu.Unlock()
	known = withLoggedTerms(known, m.Disk.Log, index, term)
	r.Terms = known.With(known.Joined(cluster.TermRange{Term: term, First: index, Last: index})).Terms // The log may lack it.
	return r
}

// withLoggedTerms adds the terms of the log up to a committed entry. If the log lacks that entry, it may have others
// that were never committed, so nothing is added.
func withLoggedTerms(known cluster.CommittedLog, log *wal.Log, index, term uint64) cluster.CommittedLog {
	first, _ := log.Bounds()
	logged, err := log.Term(index)
	if logged != term {
		return known
	}
	from := max(first, known.Last()) // The terms before are known.
	for count := 0; err == nil && index >= from && count < cluster.TermsMax; term, err = log.Term(index) {
		start := first + uint64(sort.Search(int(index-first), func(i int) bool {
			logged, err := log.Term(first + uint64(i))
			return err == nil && logged == term
		}))
		one := known.Joined(cluster.TermRange{Term: term, First: start, Last: index})
		if one.Sum == 0 && one.First < index {
			if entries, err := log.Entries(one.First+1, one.First+2, math.MaxUint64); err == nil {
				one.Sum = crc32.ChecksumIEEE(entries[0].GetData())
			}
		}
		known, index, count = known.With(one), start-1, count+1
	}
	return known
}

// storeTerms stores the terms that have begun since the last call, before a snapshot replaces their entries.
func (s *surveyor) storeTerms() {
	var index, term uint64
	s.m.replica.Store().Read(func(v state.View) { index, term = v.Index() })
	known := withLoggedTerms(s.committed, s.m.Disk.Log, index, term)
	s.mu.Lock()
	s.committed = known
	s.mu.Unlock()
	if !known.BeginsAs(s.stored) {
		s.save()
	}
}

// save writes all that is known of the committed log.
func (s *surveyor) save() {
	if err := s.m.Directory.SaveCommittedLog(s.committed); err != nil {
		s.m.Log.Debug("the terms of the log are not stored yet", "error", err) // A full disk has its own warning.
		return
	}
	s.stored = s.committed
}

// reportOf returns the part of a report that the state and the identity have.
func (m *Member) reportOf(v state.View) cluster.Report {
	r := cluster.Report{
		Cluster: m.Identity.ClusterID, Derived: m.Agreed.Derived, Member: m.Identity.MemberID,
		Directory: cluster.Fingerprint(m.Identity.Directory), Revision: v.Revision(),
	}
	for _, one := range v.Members().Members {
		r.Members = append(r.Members, cluster.ReportedMember{
			ID: one.ID, Name: one.Name, URLs: join.ResolveNames(&m.Config, one.PeerURLs), Voter: one.Role == command.Voter,
		})
	}
	if !m.IsUnused(v) {
		r.Data = boot.Describe(v)
	}
	return r
}

// describeData returns the answer to AskWithoutJoining.
func (g *peerAdmission) describeData() transport.JoinResponse {
	r := transport.JoinResponse{Status: transport.JoinUnknown}
	g.replica.Store().Read(func(v state.View) {
		if !g.surveyor.m.IsUnused(v) {
			r.Text = join.DataPrefix + boot.Describe(v)
		}
	})
	return r
}

// ask returns a survey with the flags of this member, and the reports of those that answer within surveyTimeout.
func (m *Member) ask(ctx context.Context, others []config.Member) cluster.Survey {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	survey := cluster.Survey{Name: m.Config.Name, URLs: m.Config.InitialAdvertisePeerURLs}
	if m.Config.ByName() {
		survey.Servers = len(m.Config.InitialCluster)
	}
	listed := join.OtherListed(&m.Config)
	for _, answer := range m.AskWithoutJoining(ctx, others, cluster.Proposal{Step: cluster.StepReport}) {
		if answer.Err == nil {
			survey.Answers = append(survey.Answers, cluster.Answer{
				Report: answer.Report(), From: answer.From, Address: answer.Address,
				Listed: slices.ContainsFunc(listed, func(one config.Member) bool { return slices.Contains(one.PeerURLs, answer.Address) }),
			})
		}
	}
	return survey
}
