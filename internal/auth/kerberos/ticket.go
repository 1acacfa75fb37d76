package kerberos

import (
	"time"
)

// skewMax is the largest difference between the clocks of a client and the server. All implementations use the same
// value.
const skewMax = 5 * time.Minute

// read decrypts a ticket for this service.
func (s *Service) read(t *ticket) (*ticketContent, error) {
	if !t.Service.in(t.Realm).equal(s.self) {
		return nil, errService
	}
	for _, k := range s.currentKeys() {
		if plain, ok := t.Content.open(k, usageTicket); ok {
			content := new(ticketContent)
			return content, parse(plain, content, asTicketContent)
		}
	}
	return nil, errKey
}

// verify checks that the client owns the ticket, and that both are valid now.
func (x *Exchange) verify(r *apRequest, t *ticketContent) (*authenticator, error) {
	start := t.Start
	if start.IsZero() {
		start = t.AuthTime
	}
	switch {
	case t.Key.use().KeyType == 0:
		return nil, errKind
	case t.Flags.At(invalidTicket) != 0 || start.Sub(x.now) > skewMax || x.now.Sub(t.End) > skewMax:
		return nil, errExpired
	}
	plain, ok := r.Authenticator.open(t.Key.use(), usageAuthenticator)
	if !ok {
		return nil, errProof
	}
	proof := new(authenticator)
	if err := parse(plain, proof, asAuthenticator); err != nil {
		return nil, err
	}
	switch {
	case !proof.Client.in(proof.Realm).equal(t.Client.in(t.Realm)):
		return nil, errProof
	case proof.Checksum.Kind != checksumGSSAPI || len(proof.Checksum.Bytes) < flagsEnd:
		return nil, errToken
	case len(proof.Key.Bytes) > 0 && proof.Key.use().KeyType == 0:
		return nil, errKind
	case x.now.Sub(proof.Time).Abs() > skewMax:
		return nil, errSkew
	}
	return proof, x.service.replays.add(r.Authenticator.Bytes, x.now)
}
