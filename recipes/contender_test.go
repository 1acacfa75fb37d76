package recipes

import (
	"context"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/recipes/internal/store"
)

func TestContendersOfOtherLibraries(t *testing.T) {
	const uuid, hex = "_c_0b9e3f3c-57c4-4a1e-9d0b-6f1c2a7d8e90", "0b9e3f3c57c44a1e9d0b6f1c2a7d8e90"
	for name, want := range map[string]contenderKind{
		uuid + "-lock-0000000007":        curatorMutex,
		"_c_" + hex + "-lock-0000000007": curatorMutex, // go-zookeeper
		uuid + "-latch-0000000007":       curatorLatch,
		uuid + "-__READ__0000000007":     curatorReader,
		uuid + "-__WRIT__0000000007":     curatorWriter,
		hex + "__lock__0000000007":       kazooLock,
		hex + "__rlock__0000000007":      kazooReader,
		"x-72057594037927936-0000000007": otherLock, // ZooKeeper's own recipe
		uuid + "-lock--2147483648":       otherLock,
		"694d8a1b2c3d4e5f":               etcdLock,
		"nested":                         {},
	} {
		got, ok := curatorLayout().parseContender(store.Entry{Name: name})
		if ok != (want != contenderKind{}) || ok && got.kind != want {
			t.Errorf("%s: got %+v and %v, want %+v", name, got.kind, ok, want)
		}
	}
}

// numberingLease appends a fixed number to each name.
type numberingLease struct {
	store.Lease
	number string
}

func (numberingLease) ID() string { return strings.Repeat("a", 32) }

func (l numberingLease) Commit(_ context.Context, ops ...store.Op) (store.Entry, error) {
	return store.Entry{Name: strings.TrimPrefix(ops[0].Path, "/lock/") + l.number}, nil
}

// After the highest number, ZooKeeper's numbers sort before those of the holder.
func TestLockRefusesANumberThatHasOverflowed(t *testing.T) {
	for _, number := range []string{"2147483647", "-2147483648"} {
		c := lockAttempt{client: &Client{layout: curatorLayout()}, folder: "/lock", kind: curatorMutex}
		if _, err := c.acquire(t.Context(), numberingLease{number: number}); err == nil || !strings.Contains(err.Error(), "no numbers left") {
			t.Errorf("%s: got the error %v", number, err)
		}
	}
}
