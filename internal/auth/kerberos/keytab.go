package kerberos

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// currentKeys returns the keys of the service. It reads the keytab again for each login, so a new keytab needs no
// restart. While the file cannot be used, the last keys stay valid.
func (s *Service) currentKeys() []types.EncryptionKey {
	keys, err := s.readKeys()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.keys = keys
	}
	return s.keys
}

// readKeys reads the keys of the service from the keytab.
func (s *Service) readKeys() ([]types.EncryptionKey, error) {
	content, err := os.ReadFile(s.keytab)
	if err != nil {
		return nil, fmt.Errorf("keytab: %w: name a file that this user can read", err)
	}
	var all keytab.Keytab
	if all.Unmarshal(content) != nil { // its text may contain keys
		return nil, fmt.Errorf("%s is not a keytab, or is damaged: make a new one with ktadd in kadmin", s.keytab)
	}
	var keys []types.EncryptionKey
	var others []string
	known := false
	for _, e := range all.Entries {
		owner := principal{parts: e.Principal.Components, realm: e.Principal.Realm}
		switch {
		case !owner.equal(s.self):
			others = append(others, owner.String())
		case isAES(e.Key.KeyType):
			keys = append(keys, e.Key)
		default:
			known = true
		}
	}
	slices.Sort(others)
	switch {
	case len(keys) > 0:
		return keys, nil
	case known:
		return nil, fmt.Errorf("%s has only outdated kinds of keys for %s: add one for AES, such as aes256-cts-hmac-sha1-96", s.keytab, s.self)
	case len(others) == 0:
		return nil, fmt.Errorf("%s has no keys: make a new one with ktadd in kadmin", s.keytab)
	}
	return nil, fmt.Errorf("%s has no key for %s, but for %s: correct the principal, or add the key with ktadd in kadmin",
		s.keytab, s.self, strings.Join(slices.Compact(others), ", "))
}

// isAES reports whether keys of a kind are accepted (RFC 3962 and RFC 8009). Older kinds are insecure, and sign
// messages differently.
func isAES(kind int32) bool {
	switch kind {
	case etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192:
		return true
	}
	return false
}
