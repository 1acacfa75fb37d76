package cluster

import (
	"crypto/sha1" //nolint:gosec // an identifier that etcd's tools know, not a protection
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

var (
	errReservedID = errors.New("member id is reserved")
	errSameID     = errors.New("two members have the same id")
)

// MemberID derives the id of a founding member from its peer URLs and the cluster token. The order of peerURLs does not
// matter.
//
// etcd gives a member with the same flags the same id: the first 8 bytes, big endian, of the SHA-1 of the sorted URLs
// and the token. So the ids stay the same when okapi replaces an etcd cluster.
func MemberID(token string, peerURLs []string) uint64 {
	return hashID(memberText(token, peerURLs))
}

// AddedMemberID derives the id of a member that is added to a running cluster. The time, in whole seconds, is part of
// it. So a machine that was removed comes back with a new id: with the old one, it may have given votes that its new
// data directory does not know.
func AddedMemberID(token string, peerURLs []string, now time.Time) uint64 {
	return hashID(strconv.AppendInt(memberText(token, peerURLs), now.Unix(), 10))
}

func memberText(token string, peerURLs []string) []byte {
	var text []byte
	for _, u := range slices.Sorted(slices.Values(peerURLs)) {
		text = append(text, u...)
	}
	return append(text, token...)
}

// ClusterID derives the id of a cluster from the ids of its founding members, as etcd does. The token is part of those
// ids. The order does not matter.
func ClusterID(memberIDs []uint64) uint64 {
	var text []byte
	for _, id := range slices.Sorted(slices.Values(memberIDs)) {
		text = binary.BigEndian.AppendUint64(text, id)
	}
	return hashID(text)
}

// RestoredID derives the id of a cluster that begins with restored data. founded is the id without them, and digest is
// that of the data. So members that begin with different data have different cluster ids, and do not connect. With
// equal ids, their states would differ for ever, and nothing would show it.
func RestoredID(founded, digest uint64) uint64 {
	return hashID(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, founded), digest))
}

// hashID hashes text to a valid id. If the hash is not valid, which happens once in 2^62 cases, it appends a byte and
// tries again.
func hashID(text []byte) uint64 {
	for {
		sum := sha1.Sum(text) //nolint:gosec // see the import
		if id := binary.BigEndian.Uint64(sum[:8]); validID(id) {
			return id
		}
		text = append(text, 0)
	}
}

// validID reports whether a number may be an id. 0 means no member, and raft uses the two highest numbers for a
// member's own log writer and applier.
func validID(id uint64) bool {
	return id != 0 && id < math.MaxUint64-1
}

// Token replaces the value of --initial-cluster-token in the ids of members that are added later. It is made from the
// cluster id, because the flag may be gone by then.
func Token(clusterID uint64) string { return strconv.FormatUint(clusterID, 16) }

// checkMembers returns an error for a reserved id, and for an id or a peer URL that occurs twice.
func checkMembers(members []state.Member) error {
	ids := make(map[uint64]string)
	owner := make(map[string]string)
	for _, m := range members {
		if !validID(m.ID) {
			return fmt.Errorf("check member %q: %w: %x", m.Name, errReservedID, m.ID)
		}
		if other, twice := ids[m.ID]; twice {
			return fmt.Errorf("check members %q and %q: %w: %x", other, m.Name, errSameID, m.ID)
		}
		ids[m.ID] = m.Name
		for _, u := range m.PeerURLs {
			if other, taken := owner[u]; taken {
				return fmt.Errorf("%w: %s belongs to %q and to %q", netaddr.ErrDuplicateURL, u, other, m.Name)
			}
			owner[u] = m.Name
		}
	}
	return nil
}
