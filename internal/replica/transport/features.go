package transport

import (
	"context"
	"net"
)

// FeatureOf asks a peer for its feature level. It returns the answer of the process that runs now, and 0 if there is no
// answer.
//
// PeerStatus.Feature has the level from the last handshake. But a member that has stopped since may come back with an
// older program. FeatureOf tries all addresses at which the member may be, because the membership may have an address
// that the member will only use later.
func (t *Transport) FeatureOf(ctx context.Context, member uint64) (feature uint64) {
	in := t.emptyRequest()
	for _, address := range t.candidates(member) {
		err := askMember(ctx, address, in, func(_ net.Conn, who *answer) error {
			if who.cluster == t.options.Identity.ClusterID && who.member == member {
				feature = who.feature
			}
			return nil
		})
		if err == nil && feature != 0 {
			return feature
		}
	}
	return 0
}
