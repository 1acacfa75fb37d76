package state

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// Each state within a later copy reads as the one before it: while it runs, when it is resumed, and after its end.
func TestLaterCopyIsOneCommand(t *testing.T) {
	w, inside := followed(t, 9), command.Caller{}
	w.raise(command.LevelCopies)
	w.must(OK, inside, &command.Replay{Term: 1, Zxid: 10, Changes: []command.Change{{Kind: command.ChangeData, Path: "/a"}}})
	requireState := func(at, want uint64) {
		t.Helper()
		for _, m := range []*Machine{w.m, reload(t, w.m)} {
			if b, code := Browse(m.View(), &inside).At(at).Complete(true); code != OK || b.Seq() != want {
				t.Errorf("change %d reads as %d (%v), want %d", at, b.Seq(), code, want)
			}
		}
	}
	before, within := w.m.seq, []uint64{}
	for _, path := range []string{"/b", "/c"} {
		w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Copying})
		w.must(OK, inside, &command.Replay{Term: 1, Changes: []command.Change{{Kind: command.ChangeCopy, Path: path, ACL: openList(), Copied: &command.CopiedNumbers{}}}})
		within = append(within, w.m.seq)
		requireState(w.m.seq, before)
	}
	w.must(OK, inside, &command.Follow{Term: 1, Phase: command.Following, Zxid: 20})
	requireState(within[0], before)
	requireState(within[1], within[1])
}
