package tool

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestRebase(t *testing.T) {
	for _, c := range []struct{ from, to, name, want string }{
		{"/app", "/app", "/app/a", "/app/a"},
		{"/app", "/new/app", "/app", "/new/app"},
		{"/app", "/new/app", "/app/a/b", "/new/app/a/b"},
		{"/app", "/new", "/apple", ""},
		{"/app", "/new", "key:/app/a", ""},
		{"/app", "/", "/app/a", "/a"},
		{"/", "/all", "/a", "/all/a"},
		{"/", "/all", "/", "/all"},
		{"/app", "key:/app", "/app/a", "key:/app/a"},
		{"/app", "key:app/", "/app/a", "key:app/a"},
		{"/", "key:", "/app/a", "key:app/a"},
		{"key:/registry/", "key:/copy/", "key:/registry/pods/x", "key:/copy/pods/x"},
		{"key:/registry/", "key:copy", "key:/registry/pods/x", "key:copy/pods/x"},
		{"key:/registry/", "/copy", "key:/registry/pods/x", "/copy/pods/x"},
		{"key:", "/copy", "key:/registry/x", "/copy/registry/x"},
		{"key:foo", "key:bar", "key:food", "key:bard"},
		{"key:foo", "/bar", "key:foo", "/bar"},
		{"key:foo", "/bar", "key:foo/a", "/bar/a"},
		{"key:foo", "key:bar", "key:foo/a", "key:bar/a"},
		{"key:foo", "key:bar/", "key:foo/a", "key:bar/a"},
	} {
		var got string
		from, err := (renamer{named(t, c.from), named(t, c.to)}).name(named(t, c.name))
		if err == nil {
			got = from.String()
		}
		if got != c.want {
			t.Errorf("%s from %s to %s is %q, want %q (%v)", c.name, c.from, c.to, got, c.want, err)
		}
	}
}

func named(t *testing.T, text string) api.Name {
	t.Helper()
	n, err := api.ParseName(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
