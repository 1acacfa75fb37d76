package tool

import (
	"compress/gzip"
	"net/url"
	"strings"
	"testing"
)

func gzipped(text string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	w.Name = "app.conf"
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return out.String()
}

// TestValuesInOtherForms: grep, edit and diff work on the text of a value, and edit keeps its form.
func TestValuesInOtherForms(t *testing.T) {
	endpoint := serveMember(t)
	prints := func(line, want string) {
		t.Helper()
		got, err := okapi(t, endpoint, strings.Fields(line)...)
		if !strings.Contains(got, want) && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %q, %v, want %q", line, got, err, want)
		}
	}
	for _, c := range []struct{ text, before, added, after string }{
		{"Größe", "Gr\xf6\xdfe", "é", "Gr\xf6\xdfe\xe9"},
		{"a=中", "a=\xd6\xd0", "文", "a=\xd6\xd0\xce\xc4"},
		{"plain", gzipped("plain"), "é", gzipped("plainé")},
		{"x中文", gzipped("x\xd6\xd0\xce\xc4"), "1", gzipped("x\xd6\xd0\xce\xc41")},
	} {
		putKeys(t, endpoint, "old="+c.before, "new="+c.before)
		prints("grep "+c.text+" key:old", "key:old:"+c.text+"\n")
		t.Setenv("VISUAL", "printf "+c.added+" >>")
		prints("edit key:new", "changed key:new")
		prints("get key:new", c.after)
		prints("diff key:old key:new", "\n+"+c.text+c.added+"\n")
		prints("diff --stat key:old key:new", "+1 -1")
	}
	putKeys(t, endpoint, "old=café", "new=caf\xe9", "guess=a\xd6\xd0", "huge="+gzipped(strings.Repeat("a", 4<<20+1)))
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("VISUAL", "printf 文 >>")
	prints("diff key:old key:new", "was UTF-8 and is Latin-1")
	prints("edit key:new", "a character that Latin-1 lacks")
	prints("edit key:guess --encoding gbk", "changed key:guess")
	putKeys(t, endpoint, "mixed=Müller caf\xe9", "gbk=10\xcd\xf2qps")
	prints("grep Müller key:", "key:mixed")
	prints("grep 万 key:", "10万qps")
	prints("edit key:huge", "is no text")
}

func TestEscapedNames(t *testing.T) {
	t.Parallel()
	const plain = "dubbo://10.0.0.5:20880/com.shop.Pay?side=provider"
	endpoint, stored := serveMember(t), url.QueryEscape(plain)
	putKeys(t, endpoint, "/zk/d/"+stored)
	for line, want := range map[string]string{
		"ls /d":                         stored,
		"ls /d --decode":                plain,
		"tree /d --decode":              "/d\n└── " + plain,
		"find / --name *0.5:20880/com*": "/d/" + stored,
		"find / --name *%3A20880*":      "/d/" + stored,
	} {
		if got, err := okapi(t, endpoint, strings.Fields(line)...); got != want+"\n" {
			t.Errorf("%s: %q, %v, want %q", line, got, err, want)
		}
	}
}
