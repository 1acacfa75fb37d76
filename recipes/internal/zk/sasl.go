package zk

import (
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// ZooKeeperSaslServer has these names on all servers.
const (
	saslRealm = "zk-sasl-md5"
	saslURI   = "zookeeper/zk-sasl-md5"
)

var noncePattern = regexp.MustCompile(`(?:^|,)\s*nonce="([^"\\]+)"`)

// logInSASL logs in with DIGEST-MD5 (RFC 2831). It fails unless the server proves that it knows the password too: some
// servers let a client go on without an identity.
func (c *conn) logInSASL(ctx context.Context) error {
	challenge, err := c.exchangeSASL(ctx, "")
	if err != nil {
		return err
	}
	nonce := noncePattern.FindStringSubmatch(challenge)
	if nonce == nil {
		return fmt.Errorf("%w: the server does not offer SASL DIGEST-MD5: give it a JAAS file, or use WithLogin", store.ErrPermission)
	}
	d := digest{user: c.config.User, password: c.config.Password, nonce: nonce[1], clientNonce: rand.Text()}
	answer, err := c.exchangeSASL(ctx, d.response())
	if err != nil && !errors.Is(err, store.ErrPermission) {
		return err
	}
	if subtle.ConstantTimeCompare([]byte(answer), []byte("rspauth="+d.proof(""))) != 1 {
		return fmt.Errorf("%w: SASL authentication failed: check the user and the password", store.ErrPermission)
	}
	return nil
}

// exchangeSASL sends a token, and returns the server's.
func (c *conn) exchangeSASL(ctx context.Context, token string) (string, error) {
	r, err := c.call(ctx, opSASL, record(nil).text(token))
	if err != nil {
		return "", err
	}
	answer := r.text()
	return answer, r.err
}

// digest is one login with DIGEST-MD5.
type digest struct{ user, password, nonce, clientNonce string }

// response returns the client's answer to the challenge.
func (d digest) response() string {
	user := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(d.user)
	return fmt.Sprintf(`charset=utf-8,username="%s",realm="%s",nonce="%s",nc=00000001,cnonce="%s",digest-uri="%s",response=%s,qop=auth`,
		user, saslRealm, d.nonce, d.clientNonce, saslURI, d.proof("AUTHENTICATE"))
}

// proof returns the response-value of RFC 2831, 2.1.2.1. That of the server has no method.
func (d digest) proof(method string) string {
	hash := func(format string, args ...any) [md5.Size]byte { return md5.Sum(fmt.Appendf(nil, format, args...)) }
	secret := hash("%s:%s:%s", latin1(d.user), saslRealm, latin1(d.password))
	a1, a2 := hash("%s:%s:%s", secret, d.nonce, d.clientNonce), hash("%s:%s", method, saslURI)
	return fmt.Sprintf("%x", hash("%x:%s:00000001:%s:auth:%x", a1, d.nonce, d.clientNonce, a2))
}

// latin1 encodes a text in ISO 8859-1 if that is possible, and else in UTF-8.
func latin1(text string) (encoded []byte) {
	for _, r := range text {
		if r > unicode.MaxLatin1 {
			return []byte(text)
		}
		encoded = append(encoded, byte(r))
	}
	return encoded
}
