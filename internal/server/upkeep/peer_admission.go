package upkeep

import (
	"errors"
	"slices"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// unknownPeersMax limits the peers that are linked although they are not in the membership that this member knows.
const unknownPeersMax = 8

// peerAdmission decides which members may have a link with this member.
type peerAdmission struct {
	self            uint64 // the id of this member
	agreed          cluster.Acceptor
	replica         *replica.Replica
	transport       *transport.Transport
	peerDirectories *cluster.PeerDirectories // the data directories of the other members
	level           func() uint64
	joins           *automaticJoins
	surveyor        *surveyor
	// founds says that this member has founded its cluster with others, and without restored data.
	founds bool
	// imported is join.ImportedData.Zxid of this member.
	imported string
}

// vetAndAdmit is admit for a caller that the surveyor has vetted.
func (g *peerAdmission) vetAndAdmit(c transport.Caller) error {
	if err := g.surveyor.vet(c); err != nil {
		return err
	}
	return g.admit(c)
}

// admit returns an error if a member may not have a link. The caller may be missing from the membership that this
// member knows: it was added while this member was down, or this member has just joined and knows no members yet.
func (g *peerAdmission) admit(c transport.Caller) error {
	status := g.replica.Status()
	if err := mayLink(c, &status, g.level(), g.unknownPeers(status.Members)); err != nil {
		return err
	}
	if g.replica.HasLastCopy() { // The caller may have a disk for it.
		g.peerDirectories.KeepInMemory()
	}
	err := g.peerDirectories.Check(c.ID, c.Directory, c.Starts)
	switch {
	case errors.Is(err, cluster.ErrOldDirectory) && status.Leader == 0:
		return transport.ErrConflict
	case errors.Is(err, cluster.ErrOldDirectory):
		return transport.ErrOldDirectory
	}
	if err != nil {
		return err
	}
	if !c.Known {
		g.transport.AddPeer(c.ID, c.URLs)
	}
	return nil
}

// mayLink returns an error if a caller may not have a link because of the list of members, the feature level, or the
// number of unknown peers.
//
// A removed member may have a link as long as raft counts on it. After that it is refused. The refusal is final if this
// member is sure of the removal; otherwise the caller tries again.
func mayLink(c transport.Caller, s *consensus.Status, level uint64, unknownPeers int) error {
	_, member := s.Members.ByID(c.ID)
	belongs := member || slices.Contains(s.ConfMembers, c.ID)
	removed := !belongs && s.Members.WasRemoved(c.ID)
	switch {
	case removed && s.ReleasesRemoved:
		return transport.ErrRemoved
	case removed:
		return errLeaving
	case c.Feature < level:
		return transport.ErrFeature
	case !belongs && !c.Known && unknownPeers >= unknownPeersMax:
		return errUnknownPeers
	}
	return nil
}

var errLeaving = errors.New("it was removed from the cluster, and this member still checks whether it is needed")

var errUnknownPeers = errors.New("this member does not know it, and already has too many connections from unknown members")

// unknownPeers counts the peers that are not in the membership.
func (g *peerAdmission) unknownPeers(members state.Membership) (n int) {
	for _, p := range g.transport.Status() {
		if _, belongs := members.ByID(p.ID); !belongs {
			n++
		}
	}
	return n
}

// answerFounding returns the report of this member, if the message asks for that. Otherwise it returns how this cluster
// was founded, for a member without data. The result of that agreement is final.
func (g *peerAdmission) answerFounding(message []byte) []byte {
	if p, err := cluster.DecodeProposal(message); err == nil && p.Step == cluster.StepReport {
		report := g.surveyor.report()
		if asked := p.Entry(); asked.Hash != 0 && asked.Index <= report.Commit {
			own, err := boot.EntryID(g.surveyor.m.Disk.Log, asked.Index)
			report.HasEntry = err == nil && own == asked
		}
		return report.Encode()
	}
	return g.agreed.Encode()
}
