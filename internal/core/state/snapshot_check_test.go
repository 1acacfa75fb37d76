package state

import (
	"errors"
	"slices"
	"testing"
	"unsafe"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestCorruptStateIsNotExported: Export refuses a state whose snapshot Load would refuse.
func TestCorruptStateIsNotExported(t *testing.T) {
	flip := func(s *store) { plainOf(s.m).Get("a").Record.data.Bytes()[0] ^= 1 }
	for what, corrupt := range map[string]func(*store){
		"a value":                       flip,
		"a value that is then replaced": func(s *store) { flip(s); s.put("a=4") },
		"a value that is then deleted":  func(s *store) { flip(s); s.delete("a") },
		"the version of a key":          func(s *store) { plainOf(s.m).Get("a").Record.version++ },
		"the data of a znode":           func(s *store) { treeOf(s.m).Get("/l").Record.data[0] ^= 1 },
		"an ACL":                        func(s *store) { treeOf(s.m).Get("/closed").Record.acl.entries[0].Perms ^= 1 },
		"the name of a deleted key":     func(s *store) { unsafe.Slice(unsafe.StringData(plainOf(s.m).Get("gone").Key()), 1)[0] = 'z' },
		"an old revision":               func(s *store) { plainOf(s.m).Get("gone").Prev().Rev += 1 << 20 },
		"the kind of an old znode":      func(s *store) { treeOf(s.m).Get("/p").Prev().Record.kind = implicit + 1 },
		"the timeline":                  func(s *store) { s.m.level, s.m.timeline = command.LevelEdits, timeline{{seq: 1 << 40}} },
		"a lease":                       func(s *store) { s.m.leases.get(8).ttl++ },
		"a setting":                     func(s *store) { s.m.settings.QuotaBytes++ },
		"a role":                        func(s *store) { s.m.auth.Roles[0].Name = "other" },
	} {
		s := snapshotStore(t)
		s.m.auth = (&Auth{Revision: 2, Roles: []Role{{Name: "role"}}}).withSums()
		s.ok(&command.Alarm{Action: command.AlarmDeactivate, Member: 4, Alarm: command.AlarmNoSpace})
		s.put("gone=1")
		s.delete("gone")
		reload(t, s.m)
		corrupt(s)
		var out tape
		if err := s.m.Export(s.m.View(), &out); !errors.Is(err, ErrCorrupt) || slices.Contains(out.kinds, recordEnd) {
			t.Errorf("%s is corrupt, and Export returns %v after the records %v", what, err, out.kinds)
		}
	}
}
