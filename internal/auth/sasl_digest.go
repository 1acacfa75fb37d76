package auth

import (
	"crypto/md5"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/auth/kerberos"
)

// Accounts are the users who can log in by SASL: those of a list with passwords, or all who have a Kerberos ticket.
// They are safe for concurrent use.
type Accounts struct {
	// passwords has the password of each user.
	passwords map[string]string
	// realm is the realm of all users, and service the name of what they log in to.
	realm, service string
	// kerberos checks the tickets of clients; nil if they use passwords.
	kerberos *kerberos.Service
}

// Exchange is the SASL login of one client, token by token.
type Exchange interface {
	// Answer processes a token of the client, and returns the server's token. It keeps no part of the client's. user is
	// empty until the client has proven who it is. After an error, the login has failed.
	Answer(token []byte) (answer []byte, user string, err error)
}

// Begin begins an exchange. random is for its challenge.
func (a *Accounts) Begin(random io.Reader, now time.Time) Exchange {
	if a.kerberos != nil {
		return a.kerberos.Begin(now)
	}
	return &digestExchange{accounts: a, random: random}
}

// Has reports whether there may be a user of this name. With Kerberos it is always true, because the users are not
// known here.
func (a *Accounts) Has(user string) bool {
	_, ok := a.passwords[user]
	return ok || a.kerberos != nil
}

// The names of ZooKeeper's servers (org.apache.zookeeper.server.ZooKeeperSaslServer). Clients prove their password for
// exactly these names.
const (
	zooKeeperRealm   = "zk-sasl-md5"
	zooKeeperService = "zookeeper/zk-sasl-md5"
)

// Errors of a digestExchange, besides ErrPassword.
var (
	errSASLToken = errors.New("malformed SASL token")
	errSASLOver  = errors.New("SASL exchange is over")
)

// digestExchange is a login with the mechanism DIGEST-MD5 (RFC 2831). The server sends a challenge. The client proves
// that it knows a password without sending it, and then the server proves the same. It works like Java's server
// (com.sun.security.sasl.digest.DigestMD5Server): nothing is encrypted afterwards, and the first token of the client is
// ignored.
//
// A challenge is valid for one attempt. The protocol requires MD5, which is fast: an attacker who records a login can
// try many passwords offline. Use TLS to prevent that.
type digestExchange struct {
	accounts *Accounts
	random   io.Reader
	// nonce is the challenge; empty before there is one.
	nonce string
	// used says that the challenge was used.
	used bool
}

const (
	// saslTokenMax bounds the tokens of clients, as in Java.
	saslTokenMax = 4096
	// nonceBytes is the number of random bytes in a challenge.
	nonceBytes = 30
)

// Answer implements Exchange.
func (x *digestExchange) Answer(token []byte) (answer []byte, user string, err error) {
	switch {
	case len(token) > saslTokenMax:
		return nil, "", errSASLToken
	case x.used:
		return nil, "", errSASLOver
	case x.nonce == "":
		answer, err = x.challenge()
		return answer, "", err
	}
	x.used = true
	return x.verify(string(token))
}

// challenge draws a challenge and returns the token with it.
func (x *digestExchange) challenge() ([]byte, error) {
	var chance [nonceBytes]byte
	if _, err := io.ReadFull(x.random, chance[:]); err != nil {
		return nil, fmt.Errorf("draw challenge: %w", err)
	}
	x.nonce = base64.StdEncoding.EncodeToString(chance[:])
	return fmt.Appendf(nil, `realm="%s",nonce="%s",charset=utf-8,algorithm=md5-sess`, x.accounts.realm, x.nonce), nil
}

// verify checks the client's response to the challenge. A client may also name another user to act as (authzid). As
// in ZooKeeper, it keeps its own identity.
func (x *digestExchange) verify(token string) (answer []byte, user string, err error) {
	d, ok := directives(token)
	qop, charset := d["qop"], d["charset"]
	if !ok || d["nonce"] != x.nonce || d["cnonce"] == "" || d["realm"] != x.accounts.realm || !strings.EqualFold(d["digest-uri"], x.accounts.service) ||
		qop != "" && qop != "auth" || charset != "" && charset != "utf-8" {
		return nil, "", errSASLToken
	}
	user = d["username"]
	password, known := x.accounts.passwords[user]
	// The time that this takes does not depend on whether the user exists.
	fits := subtle.ConstantTimeCompare([]byte(d["response"]), []byte(proof(d, password, "AUTHENTICATE"))) == 1
	if !known || !fits {
		return nil, "", ErrPassword
	}
	return []byte("rspauth=" + proof(d, password, "")), user, nil
}

// proof computes the response to a challenge from its directives, which requires the password (RFC 2831, 2.1.2.1). The
// client's has the method AUTHENTICATE, the server's an empty one.
func proof(d map[string]string, password, method string) string {
	secret := md5.Sum([]byte(latin1(d["username"]) + ":" + latin1(d["realm"]) + ":" + latin1(password)))
	session := string(secret[:]) + ":" + d["nonce"] + ":" + d["cnonce"]
	if other, ok := d["authzid"]; ok {
		session += ":" + other
	}
	const count = "00000001" // each nonce is used once
	return md5Hex(md5Hex(session) + ":" + d["nonce"] + ":" + count + ":" + d["cnonce"] + ":auth:" + md5Hex(method+":"+d["digest-uri"]))
}

func md5Hex(s string) string {
	sum := md5.Sum([]byte(s))
	return hex.EncodeToString(sum[:])
}

// latin1 returns a text in ISO 8859-1 if that has all of its characters, as the protocol requires.
func latin1(s string) string {
	out := make([]byte, 0, len(s))
	for _, r := range s {
		if r > 0xff {
			return s
		}
		out = append(out, byte(r))
	}
	return string(out)
}

// saslBlanks are allowed around directives.
const saslBlanks = " \t\r\n"

// directives reads a list of name=value or name="value", separated by commas or blanks. It returns false if a name
// comes twice.
func directives(s string) (map[string]string, bool) {
	out := map[string]string{}
	for {
		s = strings.TrimLeft(s, ","+saslBlanks)
		if s == "" {
			return out, true
		}
		name, rest, ok := strings.Cut(s, "=")
		name = strings.ToLower(strings.TrimRight(name, saslBlanks))
		if _, twice := out[name]; !ok || twice {
			return nil, false
		}
		if out[name], s, ok = cutValue(strings.TrimLeft(rest, saslBlanks)); !ok {
			return nil, false
		}
	}
}

// cutValue cuts off the value at the beginning of s, which may stand in quotes.
func cutValue(s string) (value, rest string, ok bool) {
	quoted, inQuotes := strings.CutPrefix(s, `"`)
	if !inQuotes {
		end := strings.IndexAny(s, ","+saslBlanks)
		if end < 0 {
			end = len(s)
		}
		return s[:end], s[end:], true
	}
	var out strings.Builder
	for i := 0; i < len(quoted); i++ {
		switch quoted[i] {
		case '"':
			return out.String(), quoted[i+1:], true
		case '\\':
			if i++; i == len(quoted) {
				return "", "", false
			}
		}
		out.WriteByte(quoted[i])
	}
	return "", "", false
}
