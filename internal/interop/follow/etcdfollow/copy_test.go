package etcdfollow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/follow"
	"github.com/okapi-kv/okapi/internal/testkit/followtest"
)

// limited is a member that refuses large commands.
type limited struct{ *followtest.Member }

func (m limited) Submit(caller command.Caller, c command.Command, done func(state.Result, error)) error {
	if command.Size(&command.Proposal{Command: c}) > deletionBytesMax+1<<20 {
		return command.TooLarge
	}
	return m.Member.Submit(caller, c, done)
}

// One transaction deletes more than fits into a command, and puts a key. The first copy is interrupted within it.
func TestCopyLargeDeletion(t *testing.T) {
	const keys, deletedAt = 300, 9
	m := limited{followtest.NewMember()}
	m.Must(&command.FollowEtcd{Phase: command.Copying, Term: 1, Servers: []string{"http://etcd1:2379"}})
	var versions, deletions []command.KeyVersion
	for i := range int64(keys) {
		key := fmt.Sprint(i, strings.Repeat("k", 64<<10))
		versions = append(versions, command.KeyVersion{Key: key, Revision: 2 + i/100, Created: 2 + i/100, Version: 1})
		deletions = append(deletions, command.KeyVersion{Key: key, Revision: deletedAt, Deleted: true})
	}
	versions = append(append(versions, deletions...), command.KeyVersion{Key: "new", Revision: deletedAt, Created: deletedAt, Version: 1})
	f := New(Options{Member: m, Records: follow.NewRecords(m, command.SourceEtcd, 1, follow.Flags{})})
	copyAll := func(versions []command.KeyVersion) *keyCopier {
		begin := f.o.followed().Revision
		c := &keyCopier{writer: &writer{f: f, proposer: follow.NewProposer(m), term: 1, position: begin}, complete: begin, written: map[string]int64{}}
		for _, v := range versions {
			if v.Revision > begin {
				if err := c.add(t.Context(), v); err != nil {
					t.Fatal(err)
				}
			}
		}
		return c
	}
	copyAll(versions[:keys+keys/2])
	if got := f.o.followed().Revision; got != deletedAt-1 {
		t.Errorf("the interrupted copy has revision %d, want %d", got, deletedAt-1)
	}
	c := copyAll(versions)
	if err := follow.InTurn(func() error { return c.flush(t.Context(), deletedAt) }, func() error { return c.proposer.Settle(t.Context()) }); err != nil {
		t.Fatal(err)
	}
	var left []string
	err := eachKey(m, &command.Range{KeysOnly: true}, func(kvs []state.KeyValue) error {
		for _, kv := range kvs {
			left = append(left, kv.Key[:3])
		}
		return nil
	})
	if err != nil || len(left) != 1 || left[0] != "new" {
		t.Errorf("the keys begin with %q, want only new: %v", left, err)
	}
}
