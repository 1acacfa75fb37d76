package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"time"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Options configures a Transport. Identity, Listener, Handler and Logger must be set. For the other fields, zero means
// the default in their comments.
type Options struct {
	Identity Identity
	// Listener accepts connections from peers. Run closes it. It must not use TLS, because the Transport adds that.
	Listener net.Listener
	// Peers are the addresses of the other members by member id: host:port, or http:// and https:// URLs. This member's
	// own id is ignored.
	Peers map[uint64][]string
	// AdvertiseURLs are the peer URLs of this member, for peers that do not know it yet. They must fit into 4 KiB.
	AdvertiseURLs []string
	// TLS returns the certificate and the roots for both directions; nil means clear text. It is called for each
	// handshake, so the files may be replaced at any time. Callers must show a certificate if there are roots. The
	// lowest version is TLS 1.3 unless set.
	TLS func() *tls.Config
	// AllowClearText accepts clear text as well as TLS, for a cluster that changes to TLS. The URL of the other member
	// decides which one this member uses to dial it.
	AllowClearText bool
	// VerifyPeer checks a peer's certificate after its chain was verified. Nil accepts a certificate that names the
	// member (URI okapi://member/ID in hex). It also accepts one that names no member and is valid for one of the hosts
	// of the member's peer URLs.
	VerifyPeer func(member uint64, hosts []string, leaf *x509.Certificate) error
	// Directory is the id of this member's data directory, and Starts says how often the member was started from it.
	// Feature is the highest feature level that this member understands. The peers get all three.
	Directory, Starts, Feature uint64
	// Admit decides on every caller, whether it is a peer or not, possibly more than once. Nil admits the caller, and
	// an error refuses it. Admit may call AddPeer, and may wait for the disk. Without Admit, only peers are admitted: a
	// member that was down while others were replaced would not let the new ones in. context.Canceled says that this
	// member stops: the caller gets no verdict.
	Admit func(c Caller) error
	// ResolveURLs returns the URLs at which this member can reach a member that gives these peer URLs. Their hosts may
	// be names that mean nothing here. Nil uses the URLs as they are.
	ResolveURLs func(urls []string) []string
	// KnowsDirectory reports whether a member has connected with this data directory before. Nil means that none has.
	KnowsDirectory func(member, directory uint64) bool
	// Join answers a member without data that has this name and these peer URLs. Older members send no name. Without
	// Join, the answer is JoinUnsure.
	Join func(name string, urls []string) JoinResponse
	// Founding answers a message about the founding of a cluster; see JoinRequest. Nil gives an empty answer.
	Founding func(message []byte) []byte
	// JoinRequestsOnly says that this member has no data yet. It answers only requests to join.
	JoinRequestsOnly bool
	// Expected is called with JoinRequestsOnly when another member dials this one. The cluster then has it under this
	// id. It must return soon, and may be nil.
	Expected func(member uint64)
	Handler  Handler
	// OnRefused is called when a peer has refused this member for good, possibly more than once. The reason wraps
	// ErrRemoved, ErrOldDirectory, ErrFeature or ErrCopied. It must return soon. It may be nil.
	OnRefused func(reason error)
	// OnOtherCluster is called with the peer URLs of each caller that is refused because it is in another cluster. It
	// must return soon, and may be nil.
	OnOtherCluster func(urls []string)
	Logger         *slog.Logger
	// NameOf returns the name of a member, or an empty string if it is unknown. Without NameOf, all names are unknown.
	NameOf func(member uint64) string
	// Metrics records the round-trip times of pings. It may be nil.
	Metrics *telemetry.Metrics
	// Dial opens a connection. Nil dials TCP with keep-alives.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// If one of the following limits is 0, its default counts: the constant with its name, in the file that uses it.

	// QueueBytes is the size at which the queue of a connection takes no more frames. A frame of any size gets in when
	// the queue is short enough, so the queue exceeds the limit by one frame at most. The default leaves space behind
	// the largest frame: if the frames after it were dropped, raft would take it for lost too, and send it again.
	QueueBytes int
	// SnapshotBytesPerSecond limits the rate of each snapshot stream (--snapshot-rate), to 64 KiB/s or more. 0 means no
	// limit.
	SnapshotBytesPerSecond int
	// SnapshotsMax limits the snapshots that are sent to all peers at the same time. Others wait.
	SnapshotsMax int
	// HandshakesMax limits the accepted connections whose handshake has not finished. One more closes the oldest: a
	// peer needs only milliseconds, so the oldest one is stalled.
	HandshakesMax int

	DialTimeout      time.Duration // for the TCP connection
	HandshakeTimeout time.Duration // for TLS, hello and answer together
	PingInterval     time.Duration // between pings on a link
	LinkTimeout      time.Duration // without any progress, after which a link is dead
	BackoffMax       time.Duration // between two attempts to dial
	SnapshotTimeout  time.Duration // without any progress in a snapshot stream
	VerdictTimeout   time.Duration // for the receiver to store a snapshot that has arrived completely
}

func (o *Options) setDefaults() {
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{
		{&o.DialTimeout, dialTimeout},
		{&o.HandshakeTimeout, handshakeTimeout},
		{&o.PingInterval, pingInterval},
		{&o.LinkTimeout, linkTimeout},
		{&o.BackoffMax, backoffMax},
		{&o.SnapshotTimeout, snapshotTimeout},
		{&o.VerdictTimeout, verdictTimeout},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
	for _, n := range []struct {
		field *int
		value int
	}{
		{&o.QueueBytes, queueBytes},
		{&o.SnapshotsMax, snapshotsMax},
		{&o.HandshakesMax, handshakesMax},
	} {
		if *n.field == 0 {
			*n.field = n.value
		}
	}
	if o.SnapshotBytesPerSecond > 0 {
		o.SnapshotBytesPerSecond = max(o.SnapshotBytesPerSecond, chunkBytes)
	}
	if o.Dial == nil {
		// Keep-alives matter only while a sender waits for the verdict on a snapshot, because nothing is sent then.
		// Links for frames have pings.
		dialer := &net.Dialer{KeepAliveConfig: keepAlive(), Control: limitUnsent}
		o.Dial = dialer.DialContext
	}
	if o.NameOf == nil {
		o.NameOf = func(uint64) string { return "" }
	}
}

func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 3}
}
