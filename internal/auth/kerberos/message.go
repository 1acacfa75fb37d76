package kerberos

import (
	"bytes"
	"encoding/asn1"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

// The messages of RFC 4120, as far as they are needed. encoding/asn1 ignores fields behind the last one here.
type (
	// apRequest is KRB-AP-REQ, the first message of a client.
	apRequest struct {
		Version       int `asn1:"explicit,tag:0"`
		Type          int `asn1:"explicit,tag:1"`
		Options       asn1.RawValue
		Ticket        asn1.RawValue
		Authenticator encrypted `asn1:"explicit,tag:4"`
	}
	ticket struct {
		Version int       `asn1:"explicit,tag:0"`
		Realm   string    `asn1:"explicit,tag:1"`
		Service name      `asn1:"explicit,tag:2"`
		Content encrypted `asn1:"explicit,tag:3"`
	}
	// ticketContent is the encrypted part of a ticket. The Kerberos server writes it, and only the service can read it.
	ticketContent struct {
		Flags     asn1.BitString `asn1:"explicit,tag:0"`
		Key       key            `asn1:"explicit,tag:1"`
		Realm     string         `asn1:"explicit,tag:2"`
		Client    name           `asn1:"explicit,tag:3"`
		Transited asn1.RawValue
		AuthTime  time.Time `asn1:"generalized,explicit,tag:5"`
		Start     time.Time `asn1:"generalized,optional,explicit,tag:6"`
		End       time.Time `asn1:"generalized,explicit,tag:7"`
	}
	// authenticator proves that the client has the key that is in the ticket.
	authenticator struct {
		Version  int       `asn1:"explicit,tag:0"`
		Realm    string    `asn1:"explicit,tag:1"`
		Client   name      `asn1:"explicit,tag:2"`
		Checksum checksum  `asn1:"optional,explicit,tag:3"`
		Micros   int       `asn1:"explicit,tag:4"`
		Time     time.Time `asn1:"generalized,explicit,tag:5"`
		Key      key       `asn1:"optional,explicit,tag:6"`
		Sequence int64     `asn1:"optional,explicit,tag:7"`
	}
	// apReply is KRB-AP-REP. replyContent is its encrypted part.
	apReply struct {
		Version int       `asn1:"explicit,tag:0"`
		Type    int       `asn1:"explicit,tag:1"`
		Content encrypted `asn1:"explicit,tag:2"`
	}
	replyContent struct {
		Time   time.Time `asn1:"generalized,explicit,tag:0"`
		Micros int       `asn1:"explicit,tag:1"`
	}
	name struct {
		Type  int      `asn1:"explicit,tag:0"`
		Parts []string `asn1:"explicit,tag:1"`
	}
	encrypted struct {
		Kind       int32  `asn1:"explicit,tag:0"`
		KeyVersion int64  `asn1:"optional,explicit,tag:1"`
		Bytes      []byte `asn1:"explicit,tag:2"`
	}
	key struct {
		Kind  int32  `asn1:"explicit,tag:0"`
		Bytes []byte `asn1:"explicit,tag:1"`
	}
	checksum struct {
		Kind  int32  `asn1:"explicit,tag:0"`
		Bytes []byte `asn1:"explicit,tag:1"`
	}
)

// The ASN.1 tags of the messages, and numbers in them (RFC 4120, 5.10 and 7.5.1; RFC 4121, 4.1).
const (
	asTicket, asAuthenticator, asTicketContent = "application,explicit,tag:1", "application,explicit,tag:2", "application,explicit,tag:3"
	asRequest, asReply, asReplyContent         = "application,explicit,tag:14", "application,explicit,tag:15", "application,explicit,tag:27"

	protocolVersion        = 5
	typeRequest, typeReply = 14, 15
	checksumGSSAPI         = 0x8003
	// The client's flags in the checksum, and the flag that asks the server for proof of its identity.
	flagsAt, flagsEnd, flagProof = 20, 24, 2
	invalidTicket                = 7

	usageTicket, usageAuthenticator, usageReply = 2, 11, 12
	usageServer, usageClient                    = 22, 24
)

// mechanism is the name of Kerberos in GSSAPI, 1.2.840.113554.1.2.2, as DER.
var mechanism = []byte{0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 0x01, 0x02, 0x02}

var (
	tokenRequest = []byte{1, 0}
	tokenReply   = []byte{2, 0}
)

// parseRequest decodes the message in a client's first token, and the ticket in it.
func parseRequest(token []byte) (r apRequest, t ticket, err error) {
	var frame asn1.RawValue
	rest, err := asn1.UnmarshalWithParams(token, &frame, "application,tag:0")
	message, ours := bytes.CutPrefix(frame.Bytes, append(bytes.Clone(mechanism), tokenRequest...))
	if err != nil || len(rest) > 0 || !ours {
		return r, t, errToken
	}
	if err := parse(message, &r, asRequest); err != nil || r.Version != protocolVersion || r.Type != typeRequest {
		return r, t, errToken
	}
	return r, t, parse(r.Ticket.Bytes, &t, asTicket)
}

// reply returns the token with which the server proves that it has read the ticket. Only a server with the key can know
// the time in the client's proof.
func reply(k types.EncryptionKey, a *authenticator) ([]byte, error) {
	content, err := asn1.MarshalWithParams(replyContent{a.Time, a.Micros}, asReplyContent)
	if err != nil {
		return nil, fmt.Errorf("encode reply: %w", err)
	}
	sealed, err := crypto.GetEncryptedData(content, k, usageReply, 0)
	if err != nil {
		return nil, fmt.Errorf("encrypt reply: %w", err)
	}
	message, err := asn1.MarshalWithParams(apReply{protocolVersion, typeReply, encrypted{Kind: sealed.EType, Bytes: sealed.Cipher}}, asReply)
	if err != nil {
		return nil, fmt.Errorf("encode reply: %w", err)
	}
	frame := asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: bytes.Join([][]byte{mechanism, tokenReply, message}, nil)}
	return asn1.Marshal(frame)
}

// parse decodes one message. It returns an error if anything follows.
func parse(content []byte, into any, as string) error {
	if rest, err := asn1.UnmarshalWithParams(content, into, as); err != nil || len(rest) > 0 {
		return errToken
	}
	return nil
}

// open decrypts a part of a message. It returns false if the part was not encrypted with this key.
func (e *encrypted) open(k types.EncryptionKey, usage uint32) ([]byte, bool) {
	const least = 16 + 12 // a random block and the shortest checksum; with less, the library panics
	kind, err := crypto.GetEtype(k.KeyType)
	if err != nil || e.Kind != k.KeyType || len(e.Bytes) < max(least, 16+kind.GetHMACBitLength()/8) {
		return nil, false
	}
	content, err := kind.DecryptMessage(k.KeyValue, e.Bytes, usage)
	return content, err == nil
}

func (n *name) in(realm string) principal { return principal{n.Parts, realm} }

// use returns the key in the form of the library. It returns an empty key if the kind is outdated or the size is wrong.
func (k *key) use() types.EncryptionKey {
	size := 32
	if k.Kind == etypeID.AES128_CTS_HMAC_SHA1_96 || k.Kind == etypeID.AES128_CTS_HMAC_SHA256_128 {
		size = 16
	}
	if !isAES(k.Kind) || len(k.Bytes) != size {
		return types.EncryptionKey{}
	}
	return types.EncryptionKey{KeyType: k.Kind, KeyValue: k.Bytes}
}
