// Package etcdfile writes and reads etcd's database files. etcd and its tools accept the written files as snapshots of
// an etcd.
//
// The files are bbolt databases (go.etcd.io/bbolt) with one bucket for each type of data (etcd: server/storage/schema).
// They have the data that etcd knows: plain keys with their history, leases, users and roles, alarms and members.
// Znodes and sessions cannot be stored in them.
package etcdfile

import (
	"encoding/binary"
	"encoding/json"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The buckets.
const (
	bucketKey     = "key"
	bucketMeta    = "meta"
	bucketLease   = "lease"
	bucketAlarm   = "alarm"
	bucketMembers = "members"
	bucketRemoved = "members_removed"
	bucketAuth    = "auth"
	bucketUsers   = "authUsers"
	bucketRoles   = "authRoles"
)

// buckets has the names of all buckets. The one without a constant above stays empty.
var buckets = [...]string{
	bucketKey, bucketMeta, bucketLease, bucketAlarm, bucketMembers, bucketRemoved, bucketAuth, bucketUsers, bucketRoles, "cluster",
}

// The keys of the bucket meta.
const (
	metaIndex     = "consistent_index"
	metaTerm      = "term"
	metaVotes     = "confState"
	metaScheduled = "scheduledCompactRev"
	metaFinished  = "finishedCompactRev"
	metaVersion   = "storageVersion"
	metaZxid      = "okapiZxid"     // okapi's own; etcd ignores keys that it does not know
	metaTokenKey  = "okapiTokenKey" // for a cluster that begins with this file
)

// rowKeyBytes is the length of a row's key. The key of a deletion has one more byte.
const rowKeyBytes = 17

// schemaVersion is the version of the oldest etcd that has all of these buckets and keys. Newer versions have not
// changed them, and each etcd refuses files with a newer version than its own.
const schemaVersion = "3.6.0"

// Content is the data for a database.
type Content struct {
	small []entry // everything except the keys
	rows  *state.Rows
}

// entry is one key and value in a bucket.
type entry struct {
	bucket     string
	key, value []byte
}

// Collect reads the content from a view. The history of the view must be pinned. Collect lets the machine run between
// its steps. The view is not needed afterwards.
func Collect(v state.View) *Content {
	c := &Content{}
	index, term := v.Index()
	c.add(bucketMeta, []byte(metaIndex), number(index))
	c.add(bucketMeta, []byte(metaTerm), number(term))
	c.add(bucketMeta, []byte(metaVersion), []byte(schemaVersion))
	c.add(bucketMeta, []byte(metaZxid), number(uint64(v.Zxid())))
	if at := v.CompactRevision(); at >= 0 {
		c.add(bucketMeta, []byte(metaScheduled), revision(at))
		c.add(bucketMeta, []byte(metaFinished), revision(at))
	}
	for _, l := range v.Leases() {
		if !l.Session {
			c.add(bucketLease, number(uint64(l.ID)), message(uint64(l.ID), uint64(l.TTL)))
		}
	}
	for _, a := range v.Alarms() {
		c.add(bucketAlarm, message(a.Member, uint64(a.Type)), nil)
	}
	c.members(v.Members())
	c.auth(v.Auth())
	c.rows = state.NewRows(v) // last: data without history must be from the time of the view
	return c
}

func (c *Content) add(bucket string, key, value []byte) {
	c.small = append(c.small, entry{bucket, key, value})
}

// member is a member in etcd's JSON form (server/etcdserver/api/membership/member.go).
type member struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	IsLearner  bool     `json:"isLearner,omitempty"`
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

func (c *Content) members(ms state.Membership) {
	name := func(id uint64) []byte { return strconv.AppendUint(nil, id, 16) }
	for _, m := range ms.Members {
		value, _ := json.Marshal(member{m.ID, m.PeerURLs, m.Role != command.Voter, m.Name, m.ClientURLs}) // never fails
		c.add(bucketMembers, name(m.ID), value)
	}
	for _, id := range ms.Removed {
		c.add(bucketRemoved, name(id), []byte("removed"))
	}
}

func number(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// revision returns a revision in the form of a row's key, with 0 as the second number.
func revision(rev int64) []byte { return append(append(number(uint64(rev)), '_'), number(0)...) }

// message returns a protobuf message that has numbers in its first fields. leasepb.Lease and etcdserverpb.AlarmMember
// have this form.
func message(fields ...uint64) (b []byte) {
	for i, n := range fields {
		if n != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, protowire.Number(i+1), protowire.VarintType), n)
		}
	}
	return b
}
