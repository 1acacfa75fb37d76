package etcdfile

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The keys of the bucket auth (etcd: server/storage/schema/auth.go).
const (
	authEnabled  = "authEnabled"
	authRevision = "authRevision"
)

// auth adds the users and roles, if there are any.
func (c *Content) auth(a *state.Auth) {
	if len(a.Users) == 0 && len(a.Roles) == 0 {
		return
	}
	enabled := []byte{0}
	if a.Enabled {
		enabled[0] = 1
		next := sha256.Sum256(a.TokenKey[:]) // so the owner of the file cannot make tokens for this cluster
		c.add(bucketMeta, []byte(metaTokenKey), next[:])
	}
	c.add(bucketAuth, []byte(authEnabled), enabled)
	c.add(bucketAuth, []byte(authRevision), number(a.Revision))
	for i := range a.Users {
		u := &a.Users[i]
		c.message(bucketUsers, u.Name, &authpb.User{
			Name: []byte(u.Name), Password: []byte(u.PasswordHash), Roles: u.Roles, Options: &authpb.UserAddOptions{NoPassword: u.NoPassword},
		})
	}
	for i := range a.Roles {
		r := &authpb.Role{Name: []byte(a.Roles[i].Name)}
		for _, p := range a.Roles[i].Permissions {
			r.KeyPermission = append(r.KeyPermission, &authpb.Permission{PermType: authpb.Permission_Type(p.Use), Key: []byte(p.Key), RangeEnd: []byte(p.End)})
		}
		c.message(bucketRoles, a.Roles[i].Name, r)
	}
}

// message adds a user or a role. It leaves out one whose name is too long for etcd: otherwise there could be no
// snapshot at all. Without the user or role, nobody gets more rights.
func (c *Content) message(bucket, key string, m proto.Message) {
	if len(key) > bbolt.MaxKeySize {
		return
	}
	value, _ := proto.Marshal(m) // never fails: names are UTF-8
	c.add(bucket, []byte(key), value)
}

// readAuth reads the users and roles, and whether authentication is on. Files of older okapi releases have none of
// these. It sets no TokenKey.
func readAuth(tx *bbolt.Tx) (a state.Auth, err error) {
	auth, users, roles := tx.Bucket([]byte(bucketAuth)), tx.Bucket([]byte(bucketUsers)), tx.Bucket([]byte(bucketRoles))
	if auth == nil || users == nil || roles == nil {
		return a, nil
	}
	enabled := auth.Get([]byte(authEnabled))
	a.Enabled = len(enabled) == 1 && enabled[0] == 1
	if b := auth.Get([]byte(authRevision)); len(b) == 8 {
		a.Revision = binary.BigEndian.Uint64(b)
	}
	err = users.ForEach(func(name, value []byte) error {
		var u authpb.User
		if err := proto.Unmarshal(value, &u); err != nil {
			return fmt.Errorf("%w: user %q: %w", errContent, name, err)
		}
		a.Users = append(a.Users, state.User{
			Name: string(name), PasswordHash: string(u.Password), NoPassword: u.GetOptions().GetNoPassword(), Roles: u.Roles,
		})
		return nil
	})
	if err != nil {
		return a, err
	}
	err = roles.ForEach(func(name, value []byte) error {
		var m authpb.Role
		if err := proto.Unmarshal(value, &m); err != nil {
			return fmt.Errorf("%w: role %q: %w", errContent, name, err)
		}
		r := state.Role{Name: string(name)}
		for _, p := range m.KeyPermission {
			r.Permissions = append(r.Permissions, state.Permission{Key: string(p.Key), End: string(p.RangeEnd), Use: command.KeyUse(p.PermType)})
		}
		a.Roles = append(a.Roles, r)
		return nil
	})
	return a, err
}

// tokenKey returns the key that signs the tokens of users. All members that begin with the same data must have the same
// key, and nobody without the data may know it. etcd stores no such key. For etcd's files it is a hash of their
// content, because two files with the same content can differ in their bytes.
func tokenKey(tx *bbolt.Tx) (key [command.TokenKeySize]byte) {
	if meta := tx.Bucket([]byte(bucketMeta)); meta != nil && copy(key[:], meta.Get([]byte(metaTokenKey))) == len(key) {
		return key
	}
	sum := sha256.New() // Write never returns an error
	_, _ = io.WriteString(sum, "the key of okapi's tokens\n")
	add := func(key, value []byte) error {
		_, _ = sum.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(len(key))), uint64(len(value))))
		_, _ = sum.Write(key)
		_, _ = sum.Write(value)
		return nil
	}
	for _, name := range []string{bucketUsers, bucketRoles, bucketLease} {
		if bucket := tx.Bucket([]byte(name)); bucket != nil {
			_ = bucket.ForEach(add)
		}
	}
	_ = eachRow(tx, add) // reading the rows reports what is wrong with them
	return [command.TokenKeySize]byte(sum.Sum(nil))
}
