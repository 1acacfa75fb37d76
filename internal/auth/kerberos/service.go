// Package kerberos lets clients log in by Kerberos: SASL with the mechanism GSSAPI (RFC 4752), as ZooKeeper's servers
// accept it.
//
// The client sends a ticket, which the Kerberos server has encrypted with the key of this service. The key is in a
// keytab, so a login needs no connection to the Kerberos server.
//
// github.com/jcmturner/gokrb5 encrypts, and reads keytabs. Its own check of tickets is not used, for three reasons. It
// panics on some names. If two copies of a ticket come at the same time, it accepts the second one too. And it cannot
// answer a client that wants proof of who the server is.
package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jcmturner/gokrb5/v8/types"
)

// Service is what clients log in to. It is safe for concurrent use.
type Service struct {
	keytab  string
	self    principal
	names   *names
	replays replayCache

	mu   sync.Mutex
	keys []types.EncryptionKey
}

// Options describe a service.
type Options struct {
	// Keytab is the file with the keys of Principal. Principal is service/host@REALM; without a realm, it is in the
	// default realm.
	Keytab, Principal string
	Naming
}

// Open reads the keytab and the rules for names. An error is one line that says what is wrong and what to do. It
// contains no key.
func Open(o Options) (*Service, error) {
	realm, err := o.defaultRealm()
	if err != nil {
		return nil, err
	}
	self, err := parsePrincipal(o.Principal, realm)
	if err != nil {
		return nil, err
	}
	s := &Service{keytab: o.Keytab, self: self}
	if s.names, err = o.compile(cmp.Or(realm, self.realm)); err != nil {
		return nil, err
	}
	if s.keys, err = s.readKeys(); err != nil {
		return nil, err
	}
	return s, nil
}

// parsePrincipal reads service/host@REALM.
func parsePrincipal(text, realm string) (principal, error) {
	name, own, hasRealm := strings.Cut(text, "@")
	if hasRealm {
		realm = own
	}
	p := principal{parts: strings.Split(name, "/"), realm: realm}
	switch {
	case len(p.parts) != 2 || !p.isPlain():
		return p, fmt.Errorf("the principal %q has another form than service/host@REALM: write it like zookeeper/zk1.example.com@EXAMPLE.COM", text)
	case realm == "":
		return p, fmt.Errorf("the principal %q has no realm, and krb5.conf has no default_realm: write it like zookeeper/zk1.example.com@EXAMPLE.COM", text)
	}
	return p, nil
}

// principal is a Kerberos identity: ann@REALM, or zookeeper/host@REALM.
type principal struct {
	parts []string
	realm string
}

func (p principal) String() string { return strings.Join(p.parts, "/") + "@" + p.realm }

func (p principal) equal(other principal) bool {
	return p.realm == other.realm && slices.Equal(p.parts, other.parts)
}

// isPlain reports whether no other principal has the same text. Access lists have only the text.
func (p principal) isPlain() bool {
	const most = 2 // as in ZooKeeper's access lists
	return len(p.parts) > 0 && len(p.parts) <= most && !strings.ContainsAny(p.realm, "/@") &&
		!slices.ContainsFunc(p.parts, func(part string) bool { return part == "" || strings.ContainsAny(part, "/@") })
}

// Errors of an Exchange. They are for the log. The client sees only that its login has failed.
var (
	errToken   = errors.New("malformed Kerberos token")
	errOver    = errors.New("exchange by Kerberos is over")
	errService = errors.New("the client's ticket is for another service")
	errKey     = errors.New("no key in the keytab fits the client's ticket: after a change of keys, replace the keytab")
	errProof   = errors.New("the client does not have the key of its ticket")
	errKind    = errors.New("the client's ticket has an outdated kind of key: allow AES in its krb5.conf")
	errExpired = errors.New("the client's ticket has expired, or is not valid yet")
	errSkew    = errors.New("the clocks of the client and this server differ by more than 5 minutes")
	errReplay  = errors.New("the client's proof was used before")
	errTooMany = errors.New("too many logins by Kerberos in a short time")
	errName    = errors.New("the client's name has characters that ACLs cannot tell apart")
	errLayer   = errors.New("the client wants its messages encrypted by SASL: use TLS")
)
