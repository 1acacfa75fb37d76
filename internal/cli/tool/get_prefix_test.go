package tool

import (
	"strings"
	"testing"
)

// TestFlagsOfOtherTools: flags of etcdctl and zkCli.sh do what they do there.
func TestFlagsOfOtherTools(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	putKeys(t, endpoint, "app", "app/a", "apple", "b", "/zk/q", "/zk/q/x", "/registry/pods/a")
	for _, c := range []struct{ line, want string }{
		{"get key:app --prefix", "key:app\napp\nkey:app/a\napp/a\nkey:apple\napple\n"},
		{"get key:app --prefix --keys-only --limit 2", "key:app\nkey:app/a\n"},
		{"get key:app --prefix --print-value-only", "app\napp/a\napple\n"},
		{"get key:app --prefix --keys-only -o jsonl", `{"name":"key:app",`},
		{"get key: --prefix --keys-only", "key:/registry/pods/a\nkey:app\nkey:app/a\nkey:apple\nkey:b\n"},
		{"get /q --prefix --keys-only", "/q\n/q/x\n"},
		{"get /registry/po --prefix --keys-only", "key:/registry/pods/a\n"},
		{"get key:app --keys-only", "key:app\n"},
		{"get key:app --print-value-only", "app"},
		{"get key:b -s", "b\nname     key:b\nkind     key\n"},
		{"ls /q -s", "x\nname              /q\n"},
		{"create -s /q/item- 1", "created /q/item-0000000001\n"},
		{"create -s /q/item- 1", "created /q/item-0000000002\n"},
		{"create -s /q/", "created /q/0000000003\n"},
		{"create -sp /new/item", "created /new/item0000000000\n"},
		{"rm --prefix key:app/ --dry-run", "would remove 1 key below key:app/\n"},
	} {
		if got, err := okapi(t, endpoint, strings.Fields(c.line)...); err != nil || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %v\n%s, want\n%s", c.line, err, got, c.want)
		}
	}
	for line, want := range map[string]string{
		"rm --prefix key:app":    "--prefix needs a name that ends with a slash",
		"watch --prefix key:app": "--prefix needs a name that ends with a slash",
		"create -s key:a":        "--sequential is for znodes",
		"create -s /none/a":      "/none does not exist: add -p",
	} {
		if got, err := okapi(t, endpoint, strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, %s, want %s", line, err, got, want)
		}
	}
}
