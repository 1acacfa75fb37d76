package auth

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"hash"
	"io"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Digests check the passwords of ZooKeeper clients (org.apache.zookeeper.server.auth.DigestAuthenticationProvider). The
// zero value is for a ZooKeeper without settings.
type Digests struct {
	// Algorithm is Java's name of the hash in access lists; SHA1 if it is empty. DigestsOff refuses all passwords.
	Algorithm string
	// Super is the digest of the super user, who passes every check: "user:base64(hash of user:password)". Empty for
	// none.
	Super string
}

// DigestsOff is the value of Algorithm that turns digests off.
const DigestsOff = "none"

// algorithms are the hashes that every Java has, by their names without dashes.
var algorithms = map[string]func() hash.Hash{
	"":           sha1.New,
	"SHA":        sha1.New,
	"SHA1":       sha1.New,
	"MD5":        md5.New,
	"SHA224":     sha256.New224,
	"SHA256":     sha256.New,
	"SHA384":     sha512.New384,
	"SHA512":     sha512.New,
	"SHA512/224": sha512.New512_224,
	"SHA512/256": sha512.New512_256,
	"SHA3224":    func() hash.Hash { return sha3.New224() },
	"SHA3256":    func() hash.Hash { return sha3.New256() },
	"SHA3384":    func() hash.Hash { return sha3.New384() },
	"SHA3512":    func() hash.Hash { return sha3.New512() },
}

// sum returns the hash of the algorithm; nil if there is none.
func (d Digests) sum() hash.Hash {
	if begin := algorithms[strings.ReplaceAll(strings.ToUpper(d.Algorithm), "-", "")]; begin != nil {
		return begin()
	}
	return nil
}

// Known reports whether okapi has the algorithm.
func (d Digests) Known() bool { return d.Algorithm == DigestsOff || d.sum() != nil }

// SuperIsValid reports whether Super can be a digest of this algorithm.
func (d Digests) SuperIsValid() bool {
	user, text, ok := strings.Cut(d.Super, ":")
	raw, err := base64.StdEncoding.DecodeString(text)
	sum := d.sum()
	return ok && user != "" && err == nil && sum != nil && len(raw) == sum.Size()
}

// Identity returns the identity in access lists that "user:password" proves. Text without a colon is a user, and is
// hashed as it is.
func (d Digests) Identity(text string) command.Identity {
	user, _, _ := strings.Cut(text, ":")
	sum := d.sum()
	_, _ = io.WriteString(sum, text) // A hash never returns an error.
	return command.Identity{Scheme: "digest", ID: user + ":" + base64.StdEncoding.EncodeToString(sum.Sum(nil))}
}

// SuperIdentity returns the identity that passes every access list
// (org.apache.zookeeper.server.auth.DigestAuthenticationProvider). It has no name: the identity beside it says which
// user it is.
func SuperIdentity() command.Identity { return command.Identity{Scheme: "super"} }

// IdentitiesMax bounds the identities that a caller proves by digests. IdentityBytesMax bounds the size of all its
// identities. Each of its commands carries them all, and each access list is checked for every one.
const (
	IdentitiesMax    = 64
	IdentityBytesMax = 8 << 10
)

// Prove adds the identity that "user:password" proves to those of a caller. It returns false if there would be too many
// identities, or if digests are off. It does not change the given slice, which pending commands share.
func (d Digests) Prove(have []command.Identity, text string) ([]command.Identity, bool) {
	if d.sum() == nil {
		return have, false
	}
	id := d.Identity(text)
	if !slices.Contains(have, id) && (len(have) >= IdentitiesMax || len(id.ID)+bytesOf(have) > IdentityBytesMax) {
		return have, false
	}
	isSuper := d.Super != "" && subtle.ConstantTimeCompare([]byte(id.ID), []byte(d.Super)) == 1
	return Proven(have, id, isSuper), true
}

// bytesOf returns the total size of the names of identities.
func bytesOf(ids []command.Identity) (n int) {
	for _, id := range ids {
		n += len(id.ID)
	}
	return n
}

// Proven adds an identity that a client has proven. If isSuper is set, it also adds the super identity. It does not
// change the given slice.
func Proven(have []command.Identity, id command.Identity, isSuper bool) []command.Identity {
	have = slices.Clip(have)
	if isSuper && !slices.Contains(have, SuperIdentity()) {
		have = append(have, SuperIdentity())
	}
	if slices.Contains(have, id) {
		return have
	}
	return append(have, id)
}
