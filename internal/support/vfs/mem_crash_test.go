package vfs_test

import (
	"bytes"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// padded returns a copy of data that is at least n bytes long.
func padded(data []byte, n int) []byte {
	return append(bytes.Clone(data), make([]byte, max(0, n-len(data)))...)
}

// TestCrashAfterAnyWrites: after random writes, truncations and syncs, a power cut leaves each sector as it was at the
// last sync, or as it is now.
func TestCrashAfterAnyWrites(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		m := vfs.NewMem(1)
		must(t, m.WriteFile("f", fill('a', rapid.IntRange(0, 2000).Draw(t, "size at first"))))
		f, err := m.Open("f")
		must(t, err)
		synced, live := content(t, m, "f"), content(t, m, "f")
		for i := range rapid.IntRange(1, 12).Draw(t, "steps") {
			at := rapid.SampledFrom([]int{0, 512, 1000, 33_000}).Draw(t, "near") + rapid.IntRange(0, 600).Draw(t, "at")
			switch rapid.SampledFrom([]string{"write", "truncate", "sync"}).Draw(t, "step") {
			case "write":
				data := fill(byte('b'+i), rapid.IntRange(1, 1500).Draw(t, "bytes"))
				_, err := f.WriteAt(data, int64(at))
				must(t, err)
				live = padded(live, at+len(data))
				copy(live[at:], data)
			case "truncate":
				must(t, f.Truncate(int64(at)))
				live = padded(live, at)[:at]
			case "sync":
				must(t, f.Sync())
				synced = live
			}
		}
		if !bytes.Equal(content(t, m, "f"), live) || !bytes.Equal(content(t, m.Clone(vfs.Survival{Percent: 100}), "f"), live) {
			t.Fatal("the file does not have what was written")
		}
		if !bytes.Equal(content(t, m.Clone(vfs.Survival{}), "f"), synced) {
			t.Fatal("a power cut that loses everything else leaves another content than the last sync")
		}
		after := content(t, m.Clone(vfs.Survival{Percent: 50, Seed: rapid.Uint64().Draw(t, "seed")}), "f")
		if n := len(after); n != len(synced) && n != len(live) && (n%vfs.SectorBytes != 0 || n < len(synced) || n > len(live)) {
			t.Fatalf("%d bytes are left, want %d, %d or a sector between", n, len(synced), len(live))
		}
		for from := 0; from < len(after); from += vfs.SectorBytes {
			to := min(from+vfs.SectorBytes, len(after))
			if got := after[from:to]; !bytes.Equal(got, padded(synced, to)[from:to]) && !bytes.Equal(got, padded(live, to)[from:to]) {
				t.Fatalf("the sector at %d is neither old nor new", from)
			}
		}
	})
}

// TestCrashOfMove: a file moves to another folder. A power cut can keep either change of a name, both or none. If the
// file has both names, it is still one file.
func TestCrashOfMove(t *testing.T) {
	seen := map[string]bool{}
	for seed := uint64(1); seed < 50; seed++ {
		m, _ := disk(t)
		must(t, m.Rename("f", "d/f"))
		after := m.Clone(vfs.Survival{Percent: 50, Seed: seed})
		names := strings.Join(after.Files(), " ")
		seen[names] = true
		if names != "d/f f" {
			continue
		}
		f, err := after.Open("f")
		must(t, err)
		write(t, f, []byte("new"), 0)
		if got := content(t, after, "d/f"); string(got) != "new content" || after.Counts().UsedBytes != int64(len(got)) {
			t.Errorf("by its other name, the file has %q; %d bytes are used", got, after.Counts().UsedBytes)
		}
	}
	if diff := cmp.Diff(map[string]bool{"": true, "f": true, "d/f": true, "d/f f": true}, seen); diff != "" {
		t.Errorf("names that power cuts leave (-want +got):\n%s", diff)
	}
}

// TestDirectChangesAreDurable: what WriteFile and Erase do survives each power cut, whatever was pending for the name.
// Other pending changes stay.
func TestDirectChangesAreDurable(t *testing.T) {
	for name, c := range map[string]struct {
		before func(m *vfs.Mem) error
		// none and all are the files after a power cut that loses every pending change, or none of them.
		none, all string
	}{
		"nothing":           {func(*vfs.Mem) error { return nil }, "f", "f"},
		"a removal":         {func(m *vfs.Mem) error { return m.Remove("f") }, "f", "f"},
		"a new file":        {func(m *vfs.Mem) error { _, err := m.Create("f"); return err }, "f", "f"},
		"another new file":  {func(m *vfs.Mem) error { _, err := m.Create("g"); return err }, "f", "f g"},
		"another's removal": {func(m *vfs.Mem) error { return errors.Join(m.WriteFile("g", nil), m.Remove("g")) }, "f g", "f"},
	} {
		for _, erase := range []bool{false, true} {
			m, _ := disk(t)
			must(t, c.before(m))
			must(t, m.WriteFile("f", []byte("direct")))
			if erase {
				must(t, m.Erase("f"))
			}
			for percent, want := range map[int]string{0: c.none, 100: c.all} {
				after := m.Clone(vfs.Survival{Percent: percent})
				if erase {
					want = strings.TrimSpace(strings.TrimPrefix(want, "f"))
				} else if got := content(t, after, "f"); string(got) != "direct" {
					t.Errorf("after %s, f has %q when %d %% survive", name, got, percent)
				}
				if got := strings.Join(after.Files(), " "); got != want {
					t.Errorf("after %s, with f erased: %v, %d %% survive: %q, want %q", name, erase, percent, got, want)
				}
			}
		}
	}
}

// TestFlippedBitSurvives: a flipped bit is there before and after a power cut, even if the new content of its sector is
// lost.
func TestFlippedBitSurvives(t *testing.T) {
	m := vfs.NewMem(1)
	must(t, m.WriteFile("f", fill('a', 2*vfs.SectorBytes)))
	f, err := m.Open("f")
	must(t, err)
	write(t, f, fill('b', 2*vfs.SectorBytes), 0)
	must(t, m.FlipBit("f", 8*(vfs.SectorBytes+3)+1))
	for percent, old := range map[int]byte{0: 'a', 100: 'b'} {
		want := fill(old, 2*vfs.SectorBytes)
		want[vfs.SectorBytes+3] ^= 2
		if got := content(t, m.Clone(vfs.Survival{Percent: percent}), "f"); !bytes.Equal(got, want) {
			t.Errorf("with %d %% of the changes, the file has other bytes than %c with one flipped bit", percent, old)
		}
	}
}

// TestDirectChangesWithoutFile: ReadFile, WriteFile, FlipBit and Erase return an error if the name does not fit.
func TestDirectChangesWithoutFile(t *testing.T) {
	m, _ := disk(t)
	_, noFile := m.ReadFile("none")
	_, folder := m.ReadFile("d")
	for i, c := range []struct{ err, want error }{
		{noFile, fs.ErrNotExist}, {folder, fs.ErrInvalid}, {m.WriteFile("none/f", nil), fs.ErrNotExist}, {m.WriteFile("/", nil), fs.ErrInvalid},
		{m.FlipBit("none", 0), fs.ErrNotExist}, {m.FlipBit("d", 0), fs.ErrInvalid}, {m.FlipBit("f", 8*int64(len("old content"))), fs.ErrInvalid},
		{m.Erase("none"), fs.ErrNotExist}, {m.Erase("none/f"), fs.ErrNotExist},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("case %d: %v, want %v", i, c.err, c.want)
		}
	}
	must(t, m.WriteFile("d/g", fill('g', 100)))
	must(t, m.Erase("d"))
	if used := m.Counts().UsedBytes; used != int64(len("old content")) {
		t.Errorf("%d bytes are used after a folder was erased", used)
	}
}
