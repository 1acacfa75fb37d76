package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/support/wait"
)

// A member without data does not know its own id or that of the cluster. It asks other members, over a connection of
// its own kind (linkJoin), in this order:
//
//  1. It sends a hello with its peer URLs, by which the others know it. The answer has the id of the cluster.
//  2. From version 3 on, it sends a frame with its name. From version 4 on, it sends another one with
//     JoinRequest.Founding.
//  3. The other side sends a frame with a JoinStatus (1 byte), the id of a member (8 bytes) and a text. Before version
//     3, the frame has either the id or the text. From version 4 on, it sends another one with JoinResponse.Founding.
//
// The frames with the name and about the founding begin with a byte that is 0.

// JoinStatus says what a cluster knows about a member that has no data yet.
type JoinStatus uint8

// The statuses. Older members that do not know one get JoinExpected or JoinUnknown. Numbers are never reused.
const (
	// JoinExpected: the cluster has this member, and it has never started. The id is that of this member. The text may
	// say with what data the cluster began.
	JoinExpected JoinStatus = 0
	// JoinUnknown: the cluster does not have this member.
	JoinUnknown JoinStatus = 1
	// JoinTaken: the cluster has a member with these peer URLs or this name, which has had a data directory. The id
	// and the text, which is the name, are those of that member.
	JoinTaken JoinStatus = 2
	// JoinFounding: the member that was asked has no data either. The id is a random number that tells it apart;
	// older programs send 0.
	JoinFounding JoinStatus = 3
	// JoinUnsure: the member that was asked has data but does not serve, or has no majority now. So it may lack
	// writes and members. The text may say what data these are.
	JoinUnsure JoinStatus = 4
	// JoinFoundingAccepted is JoinFounding of a member that has accepted a random cluster id. Older members do
	// not know such ids, and would found another cluster. They get JoinUnsure, so that they wait until the new
	// cluster serves.
	JoinFoundingAccepted JoinStatus = 5
)

// unsureText is the text that stands for JoinUnsure before version 3.
const unsureText = "the member that was asked does not serve yet"

// JoinResponse is the answer to a member that has no data yet.
type JoinResponse struct {
	Status JoinStatus
	// Cluster is the cluster id of the member that answers. The transport sets it.
	Cluster uint64
	// Member and Text are as Status says.
	Member uint64
	Text   string
	// Founding is the answer to JoinRequest.Founding. It is empty before version 4.
	Founding []byte
}

// JoinRequest is what a member without data sends about itself.
type JoinRequest struct {
	Name string
	// URLs are its own peer URLs.
	URLs []string
	// Founding is a message about the founding of a cluster, for Options.Founding. It may be empty.
	Founding []byte
	// TLS and Either are as in Options.
	TLS            func() *tls.Config
	AllowClearText bool
	// Dial opens the connection. Nil uses a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// DialTimeout is the time limit for the connection, and Timeout that for the whole request.
	DialTimeout, Timeout time.Duration
}

// AskToJoin asks the member at an address (host:port or a URL) whether its cluster has this member, and under which id.
func AskToJoin(ctx context.Context, address string, in JoinRequest) (r JoinResponse, err error) {
	err = askMember(ctx, address, in, func(conn net.Conn, a *answer) error {
		if a.version >= versionNames {
			name := in.Name[:min(len(in.Name), textBytesMax)]
			if err := writeFrameNow(conn, append([]byte{0}, name...)); err != nil {
				return wrap("tell the name", err)
			}
		}
		if a.version >= versionFounding {
			if err := writeFrameNow(conn, append([]byte{0}, in.Founding...)); err != nil {
				return wrap("send the bootstrap", err)
			}
		}
		reader := bufio.NewReader(conn)
		frame, err := readFrame(reader, 1+8+textBytesMax)
		if err != nil {
			return wrap("read answer", err)
		}
		if r, err = decodeJoinResponse(frame, a.version); err != nil {
			return err
		}
		if r.Cluster = a.cluster; a.version >= versionFounding {
			r.Founding, err = readFounding(reader, foundingAnswerBytesMax)
		}
		return err
	})
	return r, err
}

// foundingBytesMax is enough for some hundred founders. The answer may describe all members of a cluster.
const (
	foundingBytesMax       = 4 << 10
	foundingAnswerBytesMax = 1 << 20
)

func readFounding(r *bufio.Reader, bytesMax int) ([]byte, error) {
	frame, err := readFrame(r, 1+bytesMax)
	if err != nil {
		return nil, wrap("read the bootstrap", err)
	}
	if len(frame) == 0 {
		return nil, errHelloFields
	}
	return frame[1:], nil
}

// identify returns the incarnation of the process at an address, and whether it is this member of this cluster.
func (a *acceptor) identify(ctx context.Context, address string, member uint64) (incarnation uint64, is bool) {
	err := askMember(ctx, address, a.t.emptyRequest(), func(_ net.Conn, who *answer) error {
		incarnation, is = who.incarnation, who.cluster == a.t.options.Identity.ClusterID && who.member == member
		return nil
	})
	return incarnation, err == nil && is
}

// ErrSilent says that the other side accepted a connection and did not answer in time. A starting member does so while
// it reads its data.
var ErrSilent = errors.New("the other side is silent")

// askMember opens a connection of the kind linkJoin, and calls ask with the other side's answer to the hello.
func askMember(ctx context.Context, address string, in JoinRequest, ask func(conn net.Conn, a *answer) error) (err error) {
	to, err := parseAddress(address)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	raw, err := in.dial(ctx, to)
	if err != nil {
		return wrap("dial", err)
	}
	defer func() {
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err = fmt.Errorf("%w: %w", ErrSilent, err)
		}
	}()
	defer guard(ctx, raw)()
	conn := raw
	if in.TLS != nil && !(in.AllowClearText && to.scheme == "http") {
		_, client := mutualTLS(in.TLS())
		if client.ServerName == "" {
			client.ServerName = to.host
		}
		secure := tls.Client(raw, client)
		if err := secure.HandshakeContext(ctx); err != nil {
			return wrap("begin TLS", err)
		}
		conn = secure
	}
	h := hello{versionOldest: versionOldest, versionNewest: versionNewest, kind: linkJoin}
	if _, err := conn.Write(h.encode(joinURLs(in.URLs))); err != nil {
		return wrap("say hello", err)
	}
	a, err := readAnswer(conn)
	switch {
	case err != nil:
		return wrap("read answer", err)
	case a.verdict != accepted:
		return &RefusedError{reason: a.verdict, cluster: a.cluster, member: a.member}
	}
	return ask(conn, &a)
}

// dial opens the connection for a request.
func (in *JoinRequest) dial(ctx context.Context, to target) (net.Conn, error) {
	if in.Dial == nil {
		return (&net.Dialer{Timeout: in.DialTimeout}).DialContext(ctx, to.network, to.hostPort)
	}
	ctx, cancel := context.WithTimeout(ctx, in.DialTimeout)
	defer cancel()
	return in.Dial(ctx, to.network, to.hostPort)
}

// emptyRequest returns a request that only finds out who listens at an address.
func (t *Transport) emptyRequest() JoinRequest {
	o := &t.options
	return JoinRequest{
		TLS: o.TLS, AllowClearText: o.AllowClearText, Dial: o.Dial, DialTimeout: o.DialTimeout, Timeout: o.HandshakeTimeout,
	}
}

// encode writes r for a member that speaks a version.
func (r JoinResponse) encode(version uint16) []byte {
	text := []byte(r.Text[:min(len(r.Text), textBytesMax)])
	if r.Status == JoinFoundingAccepted && version < versionFounding {
		r.Status, r.Member, text = JoinUnsure, 0, nil
	}
	if version >= versionNames {
		return append(binary.BigEndian.AppendUint64([]byte{byte(r.Status)}, r.Member), text...)
	}
	switch r.Status {
	case JoinExpected, JoinTaken: // A member that has lost its data directory is refused at its first link.
		return binary.BigEndian.AppendUint64([]byte{byte(JoinExpected)}, r.Member)
	case JoinFounding, JoinUnsure:
		text = []byte(unsureText)
	}
	return append([]byte{byte(JoinUnknown)}, text...)
}

// decodeJoinResponse reads what encode has written.
func decodeJoinResponse(frame []byte, version uint16) (r JoinResponse, err error) {
	if len(frame) == 0 {
		return r, errHelloFields
	}
	r.Status = JoinStatus(frame[0])
	rest := frame[1:]
	if version >= versionNames || r.Status == JoinExpected {
		if len(rest) < 8 {
			return r, errHelloFields
		}
		r.Member, rest = binary.BigEndian.Uint64(rest), rest[8:]
	}
	r.Text = strings.ToValidUTF8(string(rest), "?")
	if r.Status > JoinFoundingAccepted || r.Status == JoinFoundingAccepted && version < versionFounding || r.Status == JoinExpected && r.Member == 0 {
		return r, errHelloFields
	}
	if version < versionNames && r.Text == unsureText {
		r.Status = JoinUnsure
	}
	return r, nil
}

// serveJoin answers the request of a member without data.
func (a *acceptor) serveJoin(conn net.Conn, h *hello) {
	if a.answer(conn, h, accepted) != nil {
		return
	}
	name, version, reader := "", min(versionNewest, h.versionNewest), bufio.NewReader(conn)
	if version >= versionNames {
		frame, err := readFrame(reader, 1+textBytesMax)
		if err != nil || len(frame) == 0 {
			return
		}
		name = string(frame[1:])
	}
	var founding []byte
	if version >= versionFounding {
		var err error
		if founding, err = readFounding(reader, foundingBytesMax); err != nil {
			return
		}
	}
	r := JoinResponse{Status: JoinUnsure}
	if a.t.options.Join != nil {
		r = a.t.options.Join(name, h.urls)
	}
	if p := a.t.peer(r.Member); p != nil && r.Status == JoinExpected {
		wait.Signal(p.redial) // The member starts now, and knows no addresses of the others yet.
	}
	if writeFrameNow(conn, r.encode(version)) != nil {
		return
	}
	if version >= versionFounding {
		var said []byte
		if a.t.options.Founding != nil {
			said = a.t.options.Founding(founding)
		}
		if writeFrameNow(conn, append([]byte{0}, said...)) != nil {
			return
		}
	}
	linger(conn)
}
