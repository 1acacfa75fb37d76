package kerberos

import (
	"bytes"
	"crypto/hmac"
	"encoding/binary"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Exchange is the login of one client:
//
//  1. The client sends its ticket, and a proof that it is the owner.
//  2. If the client wants one, the server sends a proof of its own, and the client answers with an empty token.
//  3. The server offers to leave messages unprotected, and the client accepts.
//
// It works like Java's server (com.sun.security.sasl.gsskerb.GssKrb5Server).
type Exchange struct {
	service *Service
	now     time.Time
	stage   stage
	user    string
	key     types.EncryptionKey
	// number is the sequence number of the server's first signed message.
	number uint32
}

// stage is what the client sends next.
type stage int

const (
	stageTicket stage = iota
	stageNothing
	stageLayer
	stageOver
)

// tokenMax bounds the tokens of clients. Tickets of Windows name all groups of their owner, and have up to 48,000
// bytes.
const tokenMax = 64 << 10

// Begin begins an exchange. now is used for the whole exchange, because it does not take long.
func (s *Service) Begin(now time.Time) *Exchange { return &Exchange{service: s, now: now} }

// Answer processes a token of the client, and returns the server's token. It keeps no part of the client's. user is
// empty until the client has proven who it is. Then it is the name that the client has in access lists. After an error,
// the login has failed.
func (x *Exchange) Answer(token []byte) (answer []byte, user string, err error) {
	at := x.stage
	x.stage = stageOver
	switch {
	case len(token) > tokenMax:
		return nil, "", errToken
	case at == stageTicket:
		answer, err = x.admit(token)
		return answer, "", err
	case at == stageNothing && len(token) == 0:
		answer, err = x.offer()
		return answer, "", err
	case at == stageLayer:
		choice, err := unwrap(x.key, token)
		if err == nil && choice[0] != noLayer {
			err = errLayer
		}
		if err != nil {
			return nil, "", err
		}
		return nil, x.user, nil
	case at == stageOver:
		return nil, "", errOver
	}
	return nil, "", errToken
}

// admit checks the ticket and the proof of the client.
func (x *Exchange) admit(token []byte) ([]byte, error) {
	request, ticket, err := parseRequest(token)
	if err != nil {
		return nil, err
	}
	content, err := x.service.read(&ticket)
	if err != nil {
		return nil, err
	}
	proof, err := x.verify(&request, content)
	if err != nil {
		return nil, err
	}
	if x.user, err = x.service.names.nameOf(content.Client.in(content.Realm)); err != nil {
		return nil, err
	}
	session := content.Key.use()
	if x.key = session; len(proof.Key.Bytes) > 0 {
		x.key = proof.Key.use()
	}
	if binary.LittleEndian.Uint32(proof.Checksum.Bytes[flagsAt:flagsEnd])&flagProof == 0 {
		x.number = uint32(proof.Sequence) // Without a reply that has a number, clients expect their own.
		return x.offer()
	}
	x.stage = stageNothing
	return reply(session, proof)
}

// noLayer says that messages are neither signed nor encrypted (RFC 4752, 3.3). The three bytes behind it would be the
// largest size of protected messages.
const noLayer = 1

// offer returns the token that offers to leave messages unprotected.
func (x *Exchange) offer() ([]byte, error) {
	x.stage = stageLayer
	return wrap(x.key, x.number, []byte{noLayer, 0, 0, 0})
}

// A signed message has a header of 16 bytes, the text, and a checksum of both (RFC 4121, 4.2.4 and 4.2.6.2).
const (
	headerBytes            = 16
	fromServer, fromClient = 1, 0
)

// header returns the header of a signed message. In the copy that is part of the checksum, the size of the checksum and
// the rotation are 0.
func header(sender byte, checksumBytes int, number uint32) []byte {
	h := []byte{5, 4, sender, 0xff}
	h = binary.BigEndian.AppendUint16(h, uint16(checksumBytes))
	h = binary.BigEndian.AppendUint16(h, 0)
	return binary.BigEndian.AppendUint64(h, uint64(number))
}

// wrap signs a message of the server.
func wrap(k types.EncryptionKey, number uint32, text []byte) ([]byte, error) {
	kind, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return nil, err
	}
	sum, err := kind.GetChecksumHash(k.KeyValue, append(bytes.Clone(text), header(fromServer, 0, number)...), usageServer)
	return bytes.Join([][]byte{header(fromServer, len(sum), number), text, sum}, nil), err
}

// unwrap checks a message that the client has signed, and returns its text, which has at least four bytes.
func unwrap(k types.EncryptionKey, token []byte) ([]byte, error) {
	if len(token) < headerBytes || !bytes.Equal(token[:4], header(fromClient, 0, 0)[:4]) {
		return nil, errToken
	}
	sumBytes, rotation := int(binary.BigEndian.Uint16(token[4:])), int(binary.BigEndian.Uint16(token[6:]))
	body := token[headerBytes:]
	if len(body) < 4+sumBytes {
		return nil, errToken
	}
	rotation %= len(body)
	body = append(bytes.Clone(body[rotation:]), body[:rotation]...) // Some clients put the checksum before the text.
	text, sum := body[:len(body)-sumBytes], body[len(body)-sumBytes:]
	signed := append(bytes.Clone(text), token[:headerBytes]...)
	clear(signed[len(text)+4 : len(text)+8])
	kind, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return nil, err
	}
	if want, err := kind.GetChecksumHash(k.KeyValue, signed, usageClient); err != nil || !hmac.Equal(sum, want) {
		return nil, errProof
	}
	return text, nil
}
