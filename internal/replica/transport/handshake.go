package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/support/ports"
)

// handshakeTimeout is the time for TLS, hello and answer together.
const handshakeTimeout = 5 * time.Second

// In the handshake, the side that dials sends a hello, and the other side answers. Numbers are in big endian, sizes in
// bytes:
//
//	hello   magic 8, oldest version 2, newest version 2, cluster 8, from 8, to 8, incarnation 8,
//	        attempt 8, directory 8, starts 8, feature 8, kind 1, reserved 1, URL bytes 2, CRC32C 4;
//	        then the URLs, CRC32C 4
//	answer  magic 8, refusal 1, reserved 1, version 2, cluster 8, member 8, incarnation 8, feature 8, CRC32C 4
//
// The first twelve bytes of both keep their meaning in every version. So two programs without a common version can
// still say so. The fields of a hello are checked in this order, and the first wrong one ends the handshake. So no
// frame from another cluster is decoded.
const (
	magic = "\x89okapi\r\n"

	// The versions of the protocol:
	//
	//   - Version 2 added linkQuick, and frames larger than FrameBytesMaxV1.
	//   - Version 3 (versionNames) added the name of a member that asks to join, and more answers to it.
	//   - Version 4 (versionFounding) added the agreement of the founders.
	//   - Version 5 (versionAPI) added linkAPI.
	versionOldest   = 1
	versionNames    = 3
	versionFounding = 4
	versionAPI      = 5
	versionNewest   = 5

	helloBytes  = 84
	answerBytes = 48
	// helloURLBytesMax limits the URLs in a hello.
	helloURLBytesMax = 4 << 10
)

// linkKind says what a connection is for.
type linkKind uint8

const (
	linkFrames   linkKind = 1
	linkSnapshot linkKind = 2
	// linkJoin is for a request from a process that has no id yet: cluster, from and to are 0. See join.go.
	linkJoin linkKind = 3
	// linkQuick is for urgent frames, which must not wait behind those of linkFrames.
	linkQuick linkKind = 4
	// linkAPI is a stream of bytes for the HTTP API. See api_link.go.
	linkAPI linkKind = 5
)

// refusal is the verdict in an answer. Numbers are never reused.
type refusal uint8

const (
	accepted           refusal = 0
	refusedVersion     refusal = 1
	refusedCluster     refusal = 2
	refusedTarget      refusal = 3
	refusedSelf        refusal = 4
	refusedMember      refusal = 5
	refusedCertificate refusal = 6
	refusedStale       refusal = 7
	refusedMalformed   refusal = 8
	refusedRemoved     refusal = 9
	refusedDirectory   refusal = 10
	refusedFeature     refusal = 11
	refusedConflict    refusal = 12
)

// String returns what the refusing side has found, as a sentence for operators.
func (r refusal) String() string {
	switch r {
	case accepted:
		return "accepted"
	case refusedVersion:
		return "no protocol version in common: upgrade the older member"
	case refusedCluster:
		return "the data of the two members do not belong together, because the caller is in another cluster: " +
			"check the peer URLs and --initial-cluster-token; if both have client data, " +
			"each may have writes that the other lacks: " +
			"keep both data directories, choose one cluster, and start the members of the other with a new --data-dir"
	case refusedTarget:
		return errTarget.Error()
	case refusedSelf:
		return ErrCopied.Error()
	case refusedMember:
		return "the caller is not a member of this cluster, or was removed from it"
	case refusedCertificate:
		return "the caller's certificate names neither its member id nor one of its known hosts"
	case refusedStale:
		return "a newer link from the same process exists"
	case refusedMalformed:
		return "the hello is malformed"
	case refusedRemoved:
		return ErrRemoved.Error()
	case refusedDirectory:
		return ErrOldDirectory.Error()
	case refusedFeature:
		return ErrFeature.Error()
	case refusedConflict:
		return ErrConflict.Error()
	}
	return fmt.Sprintf("reason %d, which this version does not know", uint8(r))
}

// errTarget says that the caller expects another member at this address. After a member was replaced, one that was down
// in the meantime still expects the former one, until it learns of the change.
var errTarget = errors.New("another member answers at this address: check the peer URLs")

// ErrCopied says that another process runs under the id of the caller; see isDuplicate.
var ErrCopied = errors.New("two processes use the same member id: a data directory was copied")

// Admit may return these errors, and the caller gets them as the reason. For any other error, the caller learns that it
// is not a member.
var (
	// ErrRemoved says that the caller was removed from the cluster, for ever.
	ErrRemoved = errors.New("the member was removed from the cluster")
	// ErrOldDirectory says that the caller has connected before with another data directory, or with a later state of
	// this one.
	ErrOldDirectory = errors.New("the data directory of the member is not its latest one: it was lost, replaced or rolled back")
	// ErrFeature says that the caller does not understand the feature level of the cluster.
	ErrFeature = errors.New("the member is too old for the cluster: upgrade it")
	// ErrConflict is ErrOldDirectory from a member that has no leader to confirm it. This member may be the one that is
	// wrong, so the caller does not stop.
	ErrConflict = errors.New("the data of the two members do not belong together: " +
		"one has lost its data directory or runs on an old copy, or the cluster was bootstrapped again " +
		"without the other; keep all data directories, because the majority may have the older data; " +
		"if no cluster serves, start a new cluster with the data of one (okapi snapshot restore)")
)

// verdictOf returns the verdict for an error of Admit.
func verdictOf(err error) refusal {
	switch {
	case errors.Is(err, ErrRemoved):
		return refusedRemoved
	case errors.Is(err, ErrOldDirectory):
		return refusedDirectory
	case errors.Is(err, ErrFeature):
		return refusedFeature
	case errors.Is(err, ErrConflict):
		return refusedConflict
	}
	return refusedMember
}

// RefusedError says that the other side refused the handshake. It has the identity of that side.
type RefusedError struct {
	reason  refusal
	cluster uint64
	member  uint64
}

// Error returns the reason, and the identity of the side that refused.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("member %x of cluster %x refused the connection: %v", e.member, e.cluster, e.reason)
}

// Unwrap returns the reason if the refused member must stop because of it.
func (e *RefusedError) Unwrap() error {
	switch e.reason {
	case refusedSelf:
		return ErrCopied
	case refusedRemoved:
		return ErrRemoved
	case refusedDirectory:
		return ErrOldDirectory
	case refusedFeature:
		return ErrFeature
	}
	return nil
}

var (
	errHelloDamaged = errors.New("handshake is damaged: its checksum does not match")
	errHelloFields  = errors.New("handshake has a field out of range")
)

// protocolError says that the other side does not use this protocol.
type protocolError struct {
	what string
}

// Error says what the first bytes look like.
func (e *protocolError) Error() string {
	return "the other side does not speak the peer protocol: it sent " + e.what
}

// guessProtocol returns an error that names the likely protocol of the other side, by its first bytes. So the log says
// what to change.
func guessProtocol(first []byte) error {
	switch {
	case len(first) > 1 && first[0] == ports.RecordHandshake && first[1] == 3:
		return &protocolError{"a TLS hello; this side has no TLS configured for peers"}
	case len(first) > 1 && first[0] == 0x15 && first[1] == 3:
		return &protocolError{"a TLS alert; the other side expects TLS, this side has none configured for peers"}
	case bytes.HasPrefix(first, []byte("HTTP/")):
		return &protocolError{"an answer in HTTP; if an etcd still runs there, stop it and start okapi there"}
	case bytes.HasPrefix(first, []byte("GET ")), bytes.HasPrefix(first, []byte("POST ")):
		return &protocolError{"HTTP, as an etcd member, a probe or a browser does"}
	}
	return &protocolError{fmt.Sprintf("%q", first)}
}

// hello is the message of the dialing side.
type hello struct {
	versionOldest, versionNewest uint16
	cluster, from, to            uint64
	// incarnation is a random number of the process, and attempt counts its connections. Together they tell a newer
	// link from one that was delayed in the network.
	incarnation, attempt uint64
	// directory, starts and feature are as in Options.
	directory, starts, feature uint64
	kind                       linkKind
	urlBytes                   uint16
	// urls are the peer URLs of the caller, read by readURLs.
	urls []string
}

func (h *hello) encode(urls string) []byte {
	b := make([]byte, 0, helloBytes+len(urls)+4)
	b = append(b, magic...)
	b = binary.BigEndian.AppendUint16(b, h.versionOldest)
	b = binary.BigEndian.AppendUint16(b, h.versionNewest)
	for _, v := range [...]uint64{h.cluster, h.from, h.to, h.incarnation, h.attempt, h.directory, h.starts, h.feature} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	b = append(b, byte(h.kind), 0)
	b = binary.BigEndian.AppendUint16(b, uint16(len(urls)))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	b = append(b, urls...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum([]byte(urls), castagnoli))
}

// readHello reads the fixed part of a hello. It checks the versions before it decodes the fields after them: with
// refusedVersion, the rest of h is empty.
func readHello(r io.Reader) (h hello, verdict refusal, err error) {
	var b [helloBytes]byte
	if err := readMagic(r, b[:8]); err != nil {
		return h, accepted, err
	}
	if _, err := io.ReadFull(r, b[8:12]); err != nil {
		return h, accepted, unexpected(err)
	}
	h.versionOldest = binary.BigEndian.Uint16(b[8:])
	h.versionNewest = binary.BigEndian.Uint16(b[10:])
	if h.versionOldest > versionNewest || h.versionNewest < versionOldest {
		return h, refusedVersion, nil
	}
	if _, err := io.ReadFull(r, b[12:]); err != nil {
		return h, accepted, unexpected(err)
	}
	if crc32.Checksum(b[:helloBytes-4], castagnoli) != binary.BigEndian.Uint32(b[helloBytes-4:]) {
		return h, accepted, errHelloDamaged
	}
	fields := [...]*uint64{&h.cluster, &h.from, &h.to, &h.incarnation, &h.attempt, &h.directory, &h.starts, &h.feature}
	for i, field := range fields {
		*field = binary.BigEndian.Uint64(b[12+8*i:])
	}
	rest := b[12+8*len(fields):]
	h.kind = linkKind(rest[0])
	h.urlBytes = binary.BigEndian.Uint16(rest[2:])
	if h.versionOldest > h.versionNewest || h.urlBytes > helloURLBytesMax || h.kind < linkFrames || h.kind > linkAPI {
		return h, refusedMalformed, nil
	}
	return h, accepted, nil
}

// readURLs reads the URLs after the fixed part of h.
func (h *hello) readURLs(r io.Reader) error {
	b := make([]byte, int(h.urlBytes)+4)
	if _, err := io.ReadFull(r, b); err != nil {
		return unexpected(err)
	}
	text := b[:h.urlBytes]
	if crc32.Checksum(text, castagnoli) != binary.BigEndian.Uint32(b[h.urlBytes:]) {
		return errHelloDamaged
	}
	if len(text) > 0 {
		h.urls = strings.Split(string(text), "\n")
	}
	return nil
}

// answer is the message of the accepting side.
type answer struct {
	verdict     refusal
	version     uint16
	cluster     uint64
	member      uint64
	incarnation uint64
	feature     uint64
}

func (a *answer) encode() []byte {
	b := make([]byte, 0, answerBytes)
	b = append(b, magic...)
	b = append(b, byte(a.verdict), 0)
	b = binary.BigEndian.AppendUint16(b, a.version)
	for _, v := range [...]uint64{a.cluster, a.member, a.incarnation, a.feature} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func readAnswer(r io.Reader) (a answer, err error) {
	var b [answerBytes]byte
	if err := readMagic(r, b[:8]); err != nil {
		return a, err
	}
	if _, err := io.ReadFull(r, b[8:]); err != nil {
		return a, unexpected(err)
	}
	if crc32.Checksum(b[:answerBytes-4], castagnoli) != binary.BigEndian.Uint32(b[answerBytes-4:]) {
		return a, errHelloDamaged
	}
	a.verdict = refusal(b[8])
	a.version = binary.BigEndian.Uint16(b[10:])
	a.cluster = binary.BigEndian.Uint64(b[12:])
	a.member = binary.BigEndian.Uint64(b[20:])
	a.incarnation = binary.BigEndian.Uint64(b[28:])
	a.feature = binary.BigEndian.Uint64(b[36:])
	return a, nil
}

// readMagic reads the eight bytes with which both messages begin. It stops at the first wrong byte, because a process
// with another protocol may send fewer bytes and wait for an answer.
func readMagic(r io.Reader, b []byte) error {
	n := 0
	for n < len(b) {
		m, err := r.Read(b[n:])
		n += m
		if n > 0 && string(b[:n]) != magic[:n] {
			return guessProtocol(b[:n])
		}
		if err != nil && n < len(b) {
			if n > 0 {
				err = unexpected(err)
			}
			return err
		}
	}
	return nil
}

// check returns an error unless the answer accepts the caller and comes from the member that h names.
func (a *answer) check(h *hello) error {
	if a.verdict != accepted {
		return &RefusedError{reason: a.verdict, cluster: a.cluster, member: a.member}
	}
	if a.cluster != h.cluster || a.member != h.to || a.version < h.versionOldest || a.version > h.versionNewest {
		return fmt.Errorf("%w: accepted by member %x of cluster %x in version %d", errHelloFields, a.member, a.cluster, a.version)
	}
	return nil
}
