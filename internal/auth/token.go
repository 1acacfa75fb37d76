package auth

import (
	"time"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// cachedToken is a token that was used here.
type cachedToken struct {
	claim
	// ends is the last second in which the token is valid without another check, since the Unix epoch. Each use extends
	// it, unless it is fixed.
	ends  int64
	fixed bool
}

func (u *cachedToken) renew(now, ttl int64) {
	if !u.fixed {
		u.ends = max(u.ends, now+ttl)
	}
}

// read returns the claim of a token that is still valid.
func (d *Authenticator) read(token string, users *state.Auth) (claim, bool) {
	now, ttl := d.options.Clock.Now(), int64(d.options.TokenTTL/time.Second)
	if c, ok := d.cached(token, &users.TokenKey, now.Unix(), ttl); ok {
		return c, true
	}
	// Checking a signature takes time, so it is done without the lock.
	c, ok := parseToken(token, &users.TokenKey)
	u := cachedToken{claim: c, ends: c.issued + ttl}
	if !ok && d.options.Signer != nil {
		u, ok = d.options.Signer.read(token, now, ttl)
	}
	if !ok || now.Unix() > u.ends {
		return claim{}, false
	}
	u.renew(now.Unix(), ttl)
	d.cache(token, &users.TokenKey, &u, now.Unix())
	return u.claim, true
}

// cached returns the claim of a token that was used here, and extends its time.
func (d *Authenticator) cached(token string, key *[command.TokenKeySize]byte, now, ttl int64) (claim, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.key != *key {
		clear(d.tokens)
		d.key = *key
	}
	u := d.tokens[token]
	if u == nil || now > u.ends {
		return claim{}, false
	}
	u.renew(now, ttl)
	return u.claim, true
}

// cache stores a token that was read with key. Sometimes it also removes expired ones.
func (d *Authenticator) cache(token string, key *[command.TokenKeySize]byte, u *cachedToken, now int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.key != *key {
		return
	}
	if len(d.tokens) >= d.sweepAt {
		for t, u := range d.tokens {
			if now > u.ends {
				delete(d.tokens, t)
			}
		}
		d.sweepAt = max(2*len(d.tokens), sweepMin)
	}
	d.tokens[token] = u
}
