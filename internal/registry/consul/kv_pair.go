package consul

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/registry"
)

// pair is a key of Consul's KV.
//
// # Idea
//
// The value is the plain key consul/KEY, as it is, so that all other tools can use it. What only Consul knows is in up
// to two side keys directly behind it, which have a NUL in their names. So a permission, a range, a deletion or a watch
// that covers a prefix also covers them.
//
// The holder's key has the lease of its session. So the lock ends in the same command as the session.
//
// # Invariants
//
//   - This server writes the value with each side key. Its revisions are the indexes of the pair.
//   - A pair exists while it has a value or a holder. So an undo, which leaves leased keys alone, frees no lock.
type pair struct {
	key string
	content
	indexes
	// stored has the keys as they were read, in the order of suffixes. A missing one is zero.
	stored    [3]state.KeyValue
	isChanged bool
}

type content struct {
	exists bool
	value  []byte
	meta   meta
	holder holder
}

type meta struct {
	Flags, LockIndex uint64 `json:",omitempty"`
	// WasHeld says that there was a holder at the last write.
	WasHeld bool `json:",omitempty"`
}

// holder is zero if the key is not locked.
type holder struct {
	Session   string
	LockDelay time.Duration
	// Flags are those of the acquisition, in case an undo removes the others.
	Flags uint64
	// Deletes says that the whole pair ends with the session.
	Deletes bool
	lease   int64
}

const (
	kvPrefix     = services.ConsulKeys
	sideMark     = "\x00"
	metaSuffix   = sideMark + "meta"
	holderSuffix = services.ConsulHolderSuffix
	// valueBytesMax is Consul's limit.
	valueBytesMax = 512 << 10
)

func suffixes() [3]string { return [3]string{"", metaSuffix, holderSuffix} }

// KeysOf returns the plain keys that store the value and the flags of a pair.
func KeysOf(key string) (value, flags string, err error) {
	return kvPrefix + key, kvPrefix + key + metaSuffix, keyRange{kvPrefix + key, false}.check()
}

// WithFlags returns the next value of the key for flags. stored is its present value, or nil. LockIndex stays.
func WithFlags(stored []byte, flags uint64) []byte {
	var m meta
	_ = json.Unmarshal(stored, &m) // A damaged side key counts as missing.
	m.Flags = flags
	return registry.AppendJSON(nil, m)
}

// pairsOf joins sorted keys.
func pairsOf(kvs []state.KeyValue) (all []*pair) {
	names := suffixes()
	for _, kv := range kvs {
		key, _, _ := strings.Cut(kv.Key, sideMark)
		if len(all) == 0 || all[len(all)-1].key != key {
			all = append(all, &pair{key: key})
		}
		if i := slices.Index(names[:], kv.Key[len(key):]); i >= 0 {
			all[len(all)-1].stored[i] = kv
		}
	}
	for _, p := range all {
		p.decode()
	}
	return all
}

// decode takes a damaged side key for a missing one.
func (p *pair) decode() {
	value, meta, holder := p.stored[0], p.stored[1], p.stored[2]
	if holder.Lease != 0 && json.Unmarshal(holder.Value, &p.holder) == nil { // Without a lease, it is a copy.
		p.exists, p.holder.lease, p.meta.Flags, p.indexes = true, holder.Lease, p.holder.Flags, indexes{holder.CreateRevision, holder.ModRevision}
	}
	if value.Key != "" {
		p.exists, p.value, p.indexes = true, value.Value, indexes{value.CreateRevision, value.ModRevision}
	}
	if p.exists && meta.Key != "" {
		p.meta.Flags = 0
		_ = json.Unmarshal(meta.Value, &p.meta)
	}
}

// set replaces the content. The same content again moves no index.
func (p *pair) set(next content) {
	next.meta.WasHeld = next.holder.Session != ""
	p.isChanged = p.isChanged || p.exists != next.exists || p.meta != next.meta || p.holder != next.holder || !bytes.Equal(p.value, next.value)
	p.content = next
}

// writes returns the operations that store the content.
func (p *pair) writes() (ops []command.Command) {
	var lease int64
	if p.holder.Deletes {
		lease = p.holder.lease
	}
	isWanted := [3]bool{p.exists, p.meta != meta{}, p.holder != holder{}}
	puts := [3]command.Put{
		{Value: p.value, Lease: lease},
		{Value: registry.AppendJSON(nil, p.meta), Lease: lease},
		{Value: registry.AppendJSON(nil, p.holder), Lease: p.holder.lease},
	}
	for i, suffix := range suffixes() {
		switch put, old := &puts[i], p.stored[i]; {
		case !isWanted[i] && old.Key != "":
			ops = append(ops, &command.DeleteRange{Key: old.Key})
		case isWanted[i] && (suffix == "" || put.Lease != old.Lease || !bytes.Equal(put.Value, old.Value)):
			put.Key = p.key + suffix
			ops = append(ops, put)
		}
	}
	return ops
}

// compares returns the conditions that the keys are as they were read. That of the value is the first.
func (p *pair) compares() (all []command.Compare) {
	for i, suffix := range suffixes() {
		all = append(all, command.Compare{Key: p.key + suffix, Target: command.CompareMod, Number: p.stored[i].ModRevision})
	}
	return all
}

func (p *pair) name() string { return p.key[len(kvPrefix):] }

func (p *pair) wire() registry.Object {
	o := registry.Object{
		"Key": p.name(), "Value": nil, "Flags": p.meta.Flags, "LockIndex": p.meta.LockIndex, "CreateIndex": p.CreateIndex, "ModifyIndex": p.ModifyIndex,
	}
	if len(p.value) > 0 {
		o["Value"] = p.value
	}
	if p.holder.Session != "" {
		o["Session"] = p.holder.Session
	}
	return o
}

// isDelayed reports whether the session of the last holder has ended less than its LockDelay ago. The history says so:
// one command has removed the keys of both.
func (p *pair) isDelayed(v state.View) bool {
	unlocked, value := lastRemoval(v, p.key+holderSuffix)
	var last holder
	if json.Unmarshal(value, &last) != nil || last.LockDelay == 0 || time.Since(time.UnixMilli(unlocked.ChangedMS)) >= last.LockDelay {
		return false
	}
	ended, _ := lastRemoval(v, sessionPrefix+last.Session)
	return ended.Command == unlocked.Command
}

// lastRemoval returns the change that has removed a missing key, and the value before it, as far as the history goes.
func lastRemoval(v state.View, key string) (removal state.ItemChange, value []byte) {
	state.Browse(v, new(itself())).Changes(state.ChangeQuery{Subtree: state.Subtree{Name: key}}, func(c *state.ItemChange) bool {
		if c.Kind == state.Removed {
			removal = *c
		}
		value = c.Data
		return c.Kind == state.Removed
	})
	return removal, value
}
