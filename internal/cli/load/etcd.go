package load

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// etcdWire makes requests of etcd's API.
type etcdWire struct{ *grpcWire }

// newEtcd begins a connection to an etcd server. It logs in if the target has a user.
func newEtcd(l *link, t *Target, places int) (wire, error) {
	c, err := newGRPC(l, t, places)
	if err != nil || t.User == "" {
		return etcdWire{c}, err
	}
	name, password, _ := strings.Cut(t.User, ":")
	answer, err := l.ask(etcdWire{c}, &Request{Kind: authenticate, Key: []byte(name), Value: []byte(password)})
	if err == nil {
		err = fields(answer, func(field protowire.Number, b []byte, _ uint64) {
			if field == 2 {
				c.callHeaders.token = string(b)
			}
		})
	}
	return etcdWire{c}, err
}

// request implements wire.
func (c etcdWire) request(place int, r *Request) {
	switch r.Kind {
	case Put:
		c.call(place, "/etcdserverpb.KV/Put", r, addPut)
	case Get, Range:
		c.call(place, "/etcdserverpb.KV/Range", r, addRange)
	case DeleteRange:
		c.call(place, "/etcdserverpb.KV/DeleteRange", r, addRange)
	case Txn:
		c.call(place, "/etcdserverpb.KV/Txn", r, addTxn)
	case Grant:
		c.call(place, "/etcdserverpb.Lease/LeaseGrant", r, addGrant)
	case Revoke:
		c.call(place, "/etcdserverpb.Lease/LeaseRevoke", r, addLease)
	case KeepAlive:
		c.sendOnStream(place, "/etcdserverpb.Lease/LeaseKeepAlive", r, addLease)
	case Watch:
		c.sendOnStream(place, "/etcdserverpb.Watch/Watch", r, addWatch)
	case authenticate:
		c.call(place, "/etcdserverpb.Auth/Authenticate", r, addPut)
	}
}

func addBytes(b []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}

func addInt(b []byte, field protowire.Number, value int64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), uint64(value))
}

// nest appends a message as a field. add appends the content of the message to b.
func nest(b []byte, field protowire.Number, add func([]byte) []byte) []byte {
	b = append(protowire.AppendTag(b, field, protowire.BytesType), 0) // the length usually takes one byte
	start := len(b)
	b = add(b)
	size := len(b) - start
	if more := protowire.SizeVarint(uint64(size)) - 1; more > 0 {
		b = slices.Insert(b, start, make([]byte, more)...)
	}
	binary.PutUvarint(b[start-1:], uint64(size))
	return b
}

// addPut appends a PutRequest. An AuthenticateRequest has the same fields.
func addPut(b []byte, r *Request) []byte { return addBytes(addBytes(b, 1, r.Key), 2, r.Value) }

// addRange appends a RangeRequest. Without a limit, it is also a DeleteRangeRequest.
func addRange(b []byte, r *Request) []byte {
	b = addBytes(b, 1, r.Key)
	if len(r.End) > 0 {
		b = addBytes(b, 2, r.End)
	}
	if r.Limit > 0 {
		b = addInt(b, 3, int64(r.Limit))
	}
	if r.Stale {
		b = addInt(b, 7, 1)
	}
	return b
}

// addTxn appends a TxnRequest.
func addTxn(b []byte, r *Request) []byte {
	const equal, greater, version, modRevision = 0, 1, 0, 2
	switch r.If {
	case Exists:
		b = nest(b, 1, func(b []byte) []byte {
			return addInt(addBytes(addInt(addInt(b, 1, greater), 2, version), 3, r.Key), 4, 0)
		})
	case Missing:
		b = nest(b, 1, func(b []byte) []byte {
			return addInt(addBytes(addInt(addInt(b, 1, equal), 2, modRevision), 3, r.Key), 6, 0)
		})
	}
	for i := range r.Batch {
		w := &r.Batch[i]
		b = nest(b, 2, func(b []byte) []byte {
			return nest(b, 2, func(b []byte) []byte { return addBytes(addBytes(b, 1, w.Key), 2, w.Value) })
		})
	}
	if r.If == Missing {
		b = nest(b, 3, func(b []byte) []byte { return nest(b, 1, func(b []byte) []byte { return addBytes(b, 1, r.Key) }) })
	}
	return b
}

// leaseTTL is the TTL of leases in seconds. It is long enough for a load without renewing them. If a load is
// interrupted, its leases end soon.
const leaseTTL = 600

func addGrant(b []byte, r *Request) []byte { return addInt(addInt(b, 1, leaseTTL), 2, r.ID) }

// addLease appends a request whose only field is a lease.
func addLease(b []byte, r *Request) []byte { return addInt(b, 1, r.ID) }

func addWatch(b []byte, r *Request) []byte {
	return nest(b, 1, func(b []byte) []byte { return addBytes(b, 1, r.Key) })
}

// errAnswer says that an answer cannot be decoded.
var errAnswer = errors.New("the answer cannot be decoded")

// fields calls fn for each field of a message, with its number and its bytes or integer.
func fields(b []byte, fn func(field protowire.Number, bytes []byte, n uint64)) error {
	for len(b) > 0 {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return errAnswer
		}
		b = b[n:]
		var value []byte
		var number uint64
		switch kind {
		case protowire.BytesType:
			value, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			number, n = protowire.ConsumeVarint(b)
		default:
			n = -1
		}
		if n < 0 {
			return errAnswer
		}
		fn(field, value, number)
		b = b[n:]
	}
	return nil
}

// reply has the fields that are checked in the answers of all kinds. The first field of an answer is always the header.
type reply struct {
	header bool
	second uint64 // whether a Txn succeeded, the number of keys that a DeleteRange removed, or the lease
	third  uint64 // TTL of a lease
	keys   int
	first  []byte // the first KeyValue
}

// check implements wire.
func (c etcdWire) check(r *Request, body []byte) error {
	var got reply
	err := fields(body, func(field protowire.Number, b []byte, n uint64) {
		switch {
		case field == 1:
			got.header = len(b) > 0
		case field == 2 && b == nil:
			got.second = n
		case field == 2:
			if got.keys++; got.keys == 1 {
				got.first = b
			}
		case field == 3:
			got.third = n
		}
	})
	switch {
	case err != nil:
		return err
	case !got.header:
		return errAnswer
	}
	return got.check(r)
}

func (got *reply) check(r *Request) error {
	switch r.Kind {
	case Get:
		if got.keys != 1 {
			return fmt.Errorf("key %q is not there", r.Key)
		}
		return checkValue(r, got.first)
	case Range:
		if got.keys != r.Want {
			return fmt.Errorf("there are %d keys from %q on, want %d", got.keys, r.Key, r.Want)
		}
	case DeleteRange:
		if r.Want != 0 && got.second != uint64(r.Want) {
			return fmt.Errorf("%d keys from %q on were removed, want %d", got.second, r.Key, r.Want)
		}
	case Txn:
		if got.second != 1 && r.If != Always {
			return fmt.Errorf("the condition of a transaction for key %q is not met", r.Key)
		}
	case Grant, KeepAlive:
		if got.second != uint64(r.ID) || got.third == 0 {
			return fmt.Errorf("lease %x is not there", r.ID)
		}
	}
	return nil
}

// checkValue returns an error if a KeyValue does not have the expected value.
func checkValue(r *Request, kv []byte) error {
	var value []byte
	err := fields(kv, func(field protowire.Number, b []byte, _ uint64) {
		if field == 5 {
			value = b
		}
	})
	if err == nil && !bytes.Equal(value, r.Value) {
		err = fmt.Errorf("key %q does not have the value that was written", r.Key)
	}
	return err
}
