package tool

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"testing"
)

// putKeys writes keys with etcd's API. The value is the key itself, unless there is another one after an equals sign.
func putKeys(t *testing.T, endpoint string, keys ...string) {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(endpoint, "unix://"))
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial}}
	defer client.CloseIdleConnections()
	for _, key := range keys {
		key, value, given := strings.Cut(key, "=")
		if !given {
			value = key
		}
		body, _ := json.Marshal(map[string][]byte{"key": []byte(key), "value": []byte(value)})
		r, err := client.Post("http://localhost/v3/kv/put", "application/json", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if r.Body.Close(); r.StatusCode != http.StatusOK {
			t.Fatalf("put %s: %s", key, r.Status)
		}
	}
}

// TestReading runs commands with a member, and compares their output.
func TestReading(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	putKeys(t, endpoint, "/zk/app/config=v1", "/zk/app/a", "/zk/app/a-b", "/zk/app/a/deep/er", "/zk/b\u202e", "/registry/pods/x", "/registry/pods/y", "/registry/z", "foo", "foo/bar", "bin=a\x00b")
	for _, c := range []struct{ line, want string }{
		{"get /app/config", "v1"},
		{"get key:bin", "a\x00b"},
		{"ls", "app\n\"b\\u202e\"\nzookeeper\n"},
		{"ls /app", "a\na-b\nconfig\n"},
		{"ls -r /app --limit 3", "a\na-b\na/deep\n"},
		{"ls -r /app --after /app/a/deep", "a/deep/er\nconfig\n"},
		{"ls key:", "/registry/\nbin\nfoo\nfoo/\n"},
		{"ls key:/registry/", "pods/\nz\n"},
		{"ls key:/registry", "pods/\nz\n"},
		{"ls key:none", ""},
		{"find /app --name a*", "/app\n/app/a\n/app/a-b\n"},
		{"find / --larger 12 --kind persistent", "/app/a/deep/er\n"},
		{"find /app/config", "/app/config\n"},
		{"find / --changed-within 1h --larger 12", "/app/a/deep/er\n"},
		{"find key: --name ?", "key:/registry/pods/x\nkey:/registry/pods/y\nkey:/registry/z\n"},
		{"grep v[0-9] /", "/app/config:v1\n"},
		{"grep -i -n DEEP /app", "/app/a/deep/er:1:/zk/app/a/deep/er\n"},
		{"grep -l ^a key:", "key:bin\n"},
		{"grep -c o key:foo", "key:foo:1\nkey:foo/bar:1\n"},
		{"grep ^a key:", "key:bin: binary value matches\n"},
		{"tree /app", "/app\n├── a\n│   └── deep\n│       └── er\n├── a-b\n└── config\n"},
		{"tree /app -L 1", "/app\n├── a  (2 below)\n├── a-b\n└── config\n"},
		{"tree /app --limit 4", "/app\n├── a\n│   └── deep  (1 below)\n├── a-b\n└── config\n"},
		{"tree /app --limit 2", "/app\n├── a  (2 below)\n├── a-b\n└── … and 1 more\n"},
		{"tree key:foo", "key:foo\n├── (itself)\n└── bar\n"},
		{"tree key:", "key:\n├── bin\n├── foo\n├── foo/\n│   └── bar\n└── /registry/\n    ├── pods/\n    │   ├── x\n    │   └── y\n    └── z\n"},
		{"du /app", "ITEMS  BYTES  NAME\n3      26     /app/a\n6      39     /app\n"},
		{"du /app -a --sort --limit 2", "ITEMS  BYTES  NAME\n6      39     /app\n3      26     /app/a\n"},
		{"du -s key:", "ITEMS  BYTES  NAME\n6      56     key:\n"},
	} {
		out, err := okapi(t, endpoint, strings.Fields(c.line)...)
		if err != nil || out != c.want {
			t.Errorf("okapi %s: %v\n%s, want\n%s", c.line, err, out, c.want)
		}
	}
	for _, c := range []struct{ line, want string }{
		{"get /foo", "/foo does not exist, but there is a key of that name: write key:foo"},
		{"get key:/app", "key:/app does not exist, but there is a znode of that name: write /app"},
		{"stat key:/zk/app", "key:/zk/app does not exist, but there is a znode of that name: write /app"},
		{"ls /registry", "/registry does not exist, but there are keys below that name: write key:/registry/"},
		{"get /zk/app", "/zk/app does not exist, but etcd clients have a key of that name: write /app"},
		{"get prod:/app", "prod:/app: write /app --context prod: only okapi cp and okapi diff take the name of a cluster before that of an item"},
		{"ls /app/*", "/app/* does not exist: names have no wildcards here; okapi find looks for names, and okapi rm -r removes all that is below one"},
		{"grep ( /", "error parsing regexp: missing closing ): `(`"},
		{"tree /none", "/none does not exist"},
		{"find / --larger many", `--larger "many": want a number of bytes, such as 1048576, 512KiB, 64MiB, 2GiB or 2GB`},
	} {
		if _, err := okapi(t, endpoint, strings.Fields(c.line)...); err == nil || err.Error() != c.want {
			t.Errorf("okapi %s: %v, want %s", c.line, err, c.want)
		}
	}
}

func TestInColumns(t *testing.T) {
	for _, c := range []struct {
		width int
		want  string
	}{
		{21, "a      c      e\ngröße  d\n"},
		{100, "a      größe  c      d      e\n"},
		{3, "a\ngröße\nc\nd\ne\n"},
	} {
		if got := inColumns([]string{"a", "größe", "c", "d", "e"}, c.width); got != c.want {
			t.Errorf("in %d columns:\n%s, want\n%s", c.width, got, c.want)
		}
	}
}
