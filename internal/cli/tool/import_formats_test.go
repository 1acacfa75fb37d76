package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestImportOfOtherTools: a file of another tool gives the right values, or an error with the cause.
func TestImportOfOtherTools(t *testing.T) {
	t.Parallel()
	endpoint, dir := serveMember(t), t.TempDir()
	const etcdctl, zkui = `{"header":{"revision":3},"kvs":[{"key":"L2UvYQ=="`, "#App Config Dashboard (ACD) dump created on :today\r\n"
	const zkShell = `{"/s/a":{"content":"/wA=","acls":[{"perms":19,"id":{"scheme":"world","id":"anyone"}}]},"/s":{"content":null,"acls":[]}}`
	for _, c := range []struct{ args, text, read, want string }{
		{"f", etcdctl + `,"value":"/wA="},{"key":"L2UvYg==","lease":7},{"key":"L2UvYw=="}]}`, "ls key:/e/", "a\nc\n"},
		{"f --to /", etcdctl + `,"value":"/wA="}]}`, "get /e/a", "\xff\x00"},
		{"f", `{"/j/a":1.50,"/k":null}`, "get /j/a", "1.50"},
		{"f --to key:j", "\ufeff" + `{"name":"shop","on":true}`, "get key:j/name", "shop"},
		{"f --to /y", "# ports\ndb/port: 007\n", "get /y/db/port", "007"},
		{"f.yml --to /y", "a: &x yes\nb: *x\n---\nno: |\n  1\n", "get /y/no", "1\n"},
		{"f", "\xff\xfe/\x00w\x00:\x00 \x00\xe4\x00", "get /w", "ä"},
		{"f --to /p", "db.user = x\ndb.user = J\xfcrgen \\\r\n  \\ud83d\\ude00 ", "get /p/db.user", "Jürgen 😀 "},
		{"f --to /p --encoding gbk", "g=a\xd6\xd0", "get /p/g", "a中"},
		{"f", zkShell, "export /s/a", `{"name":"/s/a","kind":"persistent","value":null,"value_base64":"/wA=","acl":[{"perms":"rwa","scheme":"world","id":"anyone"}],"last":true}` + "\n"},
		{"f", zkui + "/=top=1\r\n/u=url=a=b\\nc\r\n", "get /u/url", "a=b\nc"},
		{"f --format zkui", "/u=b=c", "get /u/b", "c"},

		{"f", "/u=b=c", "", "either zkui or properties"},
		{"f", zkui + "/u=password=SOPA/PIPA BLACKLISTED VALUE", "", "line 2: zkui has hidden"},
		{"f", zkui + "-/u/b", "", "line 2 removes"},
		{"f", etcdctl + `}]}`, "", "--keys-only"},
		{"f", etcdctl + `}],"more":true}`, "", "--limit"},
		{"f", "a=1", "", `"a" is relative`},
		{"f --delete", "/a=1", "", "--delete needs an export of okapi"},
		{"f", `{"/a":1,"/a":2}`, "", "has two values"},
		{"f", `{"/a":1,"key:a":2}`, "", "both znodes and keys"},
		{"f", "{\n\"/a\":{}}", "", `line 2: "/a" has a list or nested values`},
		{"f", "/a: [1]", "", `line 1: "/a" has a list or nested values`},
		{"f.yml", "/a: &secret", "", "put it in quotes"},
		{"f.yml", "/a: &copy 2026", "", "begins with &"},
		{"f.yml", "/a: 1\r\n---\r\n/ä: ! x", "", "line 3: YAML drops"},
		{"f.yml", "/a: #ff0000", "", "put it in quotes"},
		{"f.yml --to /n", "null: x", "get /n/null", "x"},
		{"f", "/a: !!Secret1", "", "put it in quotes"},
		{"f", "/a: !secret", "", "put it in quotes"},
		{"f", "{\n\"/a\":1,}", "", "read as json: line 2"},
		{"f", "name,value\n", "", "looks like CSV"},
		{"f", "<a/>", "", "looks like XML"},
		{"f", "a=1\n[db]\n", "", "looks like INI"},
		{"f", `[{"key":"a","value":""}]`, "", "a JSON list"},
		{"f", "ZKSN\x00", "", "it is binary"},
		{"f --format csv", "a", "", `--format "csv": want`},
	} {
		args := strings.Fields("import " + c.args)
		args[1] = filepath.Join(dir, args[1])
		if err := os.WriteFile(args[1], []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := okapi(t, endpoint, args...)
		if c.read == "" {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %q: %v, want %q", c.args, c.text, err, c.want)
			}
		} else if got, _ := okapi(t, endpoint, strings.Fields(c.read)...); err != nil || got != c.want {
			t.Errorf("%s with %q: %v, and %s prints %q, want %q", c.args, c.text, err, c.read, got, c.want)
		}
	}
}
