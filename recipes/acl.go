package recipes

import (
	"errors"
	"strings"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

// WithACL sets the ACL of all znodes that the client creates, parents included. Existing znodes keep theirs. The
// default allows everything to everybody.
//
// Each entry has the form of zkCli.sh, scheme:id:permissions. The permissions are letters for create, delete, read,
// write and admin. All clients of a recipe need the first four.
//
//	auth::cdrwa         the identities with which this client has logged in
//	sasl:billing:cdrw   a SASL user
//	world:anyone:r      everybody
//
// auth admits each identity by itself, including the TLS certificate. If programs share a certificate, name the user.
// On okapi, etcd clients do not see what the ACL hides from them: admit one with etcd:USER:cdrw.
// All clients of one registry need a common ACL, because they share the znodes under /services.removed.
//
// WithACL has no effect with etcd://. Roles protect keys only from etcd clients. okapi's keys below /zk inherit the ACL
// of their parent, which is open by default. So keep secrets outside /zk, or protect the parent first.
func WithACL(entry string, more ...string) Option {
	return func(s *settings) { s.acl = append([]string{entry}, more...) }
}

const aclOpen = "world:anyone:cdrwa"

// parseACL parses one entry. Its errors do not quote the id, which may be the hash of a password.
func parseACL(entry string) (store.ACL, error) {
	scheme, rest, _ := strings.Cut(entry, ":")
	last := strings.LastIndexByte(rest, ':')
	if scheme == "" || last < 0 || last == len(rest)-1 {
		return store.ACL{}, errors.New("it must look like scheme:id:permissions, such as auth::cdrwa")
	}
	acl := store.ACL{Scheme: scheme, ID: rest[:last]}
	for _, letter := range rest[last+1:] {
		bit := strings.IndexRune("rwcda", letter) // in the order of ZooDefs.Perms
		if bit < 0 {
			return store.ACL{}, errors.New("it must end with permissions from the letters cdrwa")
		}
		acl.Permissions |= 1 << bit
	}
	return acl, nil
}
