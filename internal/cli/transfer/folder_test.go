package transfer

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// part draws parts of names. Many of them are not valid file names, or conflict with others.
func part() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.SampledFrom([]string{"a", "a-b", "a!", "b", "A", ".git", "x.", "con", "COM1.txt", "%value", "%notes.jsonl", "%", "%41", "ä", "\u202e", "\ufffd", strings.Repeat("ö%", 200), strings.Repeat("ö%", 200) + "x"}),
		rapid.StringN(1, 8, -1),
	).Filter(func(s string) bool { return s != "." && s != ".." && !strings.Contains(s, "/") })
}

// value draws values with any bytes, or null.
func value() *rapid.Generator[api.Value] {
	return rapid.Custom(func(t *rapid.T) api.Value {
		if rapid.IntRange(0, 9).Draw(t, "null") == 0 {
			return api.Value{}
		}
		return api.ValueOf(append([]byte{}, rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "value")...))
	})
}

// nodes draws an exported tree at /top. Parents that are not drawn are implicit, and have the access lists of their
// parents.
func nodes(t *rapid.T) []api.Item {
	open, closed := []api.ACL{{Perms: "cdrwa", Scheme: "world", ID: "anyone"}}, []api.ACL{{Perms: "r", Scheme: "digest", ID: "ann:hash="}}
	have := map[string]api.Item{}
	for range rapid.IntRange(1, 20).Draw(t, "items") {
		path := "/top"
		for _, one := range rapid.SliceOfN(part(), 0, 4).Draw(t, "path") {
			path += "/" + one
		}
		it := api.Item{Name: api.Name{Path: path}, Kind: api.Persistent, Value: value().Draw(t, "value"), ACL: rapid.SampledFrom([][]api.ACL{open, closed}).Draw(t, "acl")}
		if rapid.IntRange(0, 4).Draw(t, "ttl") == 0 {
			it.Kind, it.TTLMS = api.TTL, 1000
		}
		have[path] = it
	}
	if _, there := have["/top"]; !there {
		have["/top"] = api.Item{Name: api.Name{Path: "/top"}, Kind: api.Implicit, ACL: open}
	}
	for _, path := range slices.Sorted(keysOf(have)) {
		for i := len("/top/"); i < len(path); i++ {
			if _, there := have[path[:i]]; path[i] == '/' && !there {
				have[path[:i]] = api.Item{Name: api.Name{Path: path[:i]}, Kind: api.Implicit, ACL: have[path[:strings.LastIndexByte(path[:i], '/')]].ACL}
			}
		}
	}
	return sorted(have)
}

// keys draws keys that begin with a text.
func keys(prefix string) func(t *rapid.T) []api.Item {
	return func(t *rapid.T) []api.Item {
		have := map[string]api.Item{}
		for range rapid.IntRange(0, 20).Draw(t, "items") {
			key := prefix + rapid.OneOf(rapid.Map(rapid.SliceOfN(part(), 1, 4), func(s []string) string { return strings.Join(s, "/") }), rapid.StringOfN(rapid.RuneFrom([]rune("/a-")), 1, 6, -1),
				rapid.Map(rapid.SliceOfN(rapid.Byte(), 1, 5), func(b []byte) string { return string(b) })).Draw(t, "key")
			v := value().Draw(t, "value")
			if v == (api.Value{}) {
				v.Text = new("")
			}
			have[key] = api.Item{Name: api.Name{Key: key}, Kind: api.Key, Value: v}
		}
		return append([]api.Item{{Name: api.Name{Key: prefix}, Kind: api.Folder}}, sorted(have)...)
	}
}

func keysOf(have map[string]api.Item) func(func(string) bool) {
	return func(yield func(string) bool) {
		for path := range have {
			if !yield(path) {
				return
			}
		}
	}
}

func sorted(have map[string]api.Item) (all []api.Item) {
	for _, it := range have {
		all = append(all, it)
	}
	slices.SortFunc(all, func(a, b api.Item) int { return cmp.Compare(a.Name.Plain(), b.Name.Plain()) })
	return all
}

// TestExportsAreWhole: an export to files or lines is read back with the same items in the same order.
func TestExportsAreWhole(t *testing.T) {
	proptest.Slice(t, 25)
	for name, draw := range map[string]func(*rapid.T) []api.Item{"nodes": nodes, "keys": keys("dir/"), "all keys": keys(""), "keys that begin alike": keys("fo")} {
		t.Run(name, func(t *testing.T) {
			proptest.Check(t, func(r *rapid.T) {
				want := draw(r)
				dir, err := os.MkdirTemp(t.TempDir(), "")
				if err != nil {
					r.Fatal(err)
				}
				w, err := NewFolderWriter(filepath.Join(dir, "x"), want[0].Name)
				if err != nil {
					r.Fatal(err)
				}
				var text bytes.Buffer
				lines := NewLineWriter(&text)
				for i := range want {
					if err := cmp.Or(w.Write(&want[i]), lines.Write(&want[i])); err != nil {
						r.Fatalf("write %v: %v", want[i].Name, err)
					}
				}
				if err := cmp.Or(w.End(true), lines.End(true)); err != nil {
					r.Fatal(err)
				}
				top, known, err := ExportedTop(filepath.Join(dir, "x"))
				if err != nil || !known || top != want[0].Name {
					r.Fatalf("the top is %v, want %v (%v)", top, want[0].Name, err)
				}
				for from, read := range map[string]Source{"folder": ReadFolder(filepath.Join(dir, "x"), top, true), "lines": ReadLines("x", &text, false)} {
					var got []api.Item
					err := read(t.Context(), func(it *api.Item) error {
						if from == "lines" || it.Kind != api.Folder || len(got) == 0 { // Folders of keys are not items.
							got = append(got, *it)
						}
						return nil
					})
					if diff := gocmp.Diff(want, got); err != nil || diff != "" {
						r.Fatalf("%s: %v\n%s", from, err, diff)
					}
				}
			})
		})
	}
}
