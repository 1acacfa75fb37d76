package tool

import (
	"archive/zip"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestImportOfNacos: each form of Nacos's export becomes the znodes of a namespace, and a bad zip writes nothing.
func TestImportOfNacos(t *testing.T) {
	t.Parallel()
	endpoint, file := serveMember(t), filepath.Join(t.TempDir(), "f")
	const good, toDev = "G/a.yaml=a: 中\r\n", "import FILE --to /nacos/dev"
	old := zipOf(t, 0, good, "key:G/100%=x", ".meta.yml=G.a~yaml.app=shop\r\n")
	v2 := zipOf(t, 0, "G/", "G/a.yaml=new", ".metadata.yml=metadata:\n- {dataId: a.yaml, group: G, type: yaml}\n")
	for i, c := range []struct{ zip, line, want string }{
		{old, "import FILE", "error: names no namespace"},
		{old, "import FILE --to /nacos", "error: names no namespace"},
		{old, toDev + " --delete", "error: --delete needs an export of okapi"},
		{old[:len(old)-9], toDev, "error: not a valid zip"},
		{"a=1", toDev + " --format nacos", "error: not a valid zip"},
		{strings.Replace(old, "中", "文", 1), toDev, `error: "G/a.yaml": it is damaged`},
		{zipOf(t, 0), toDev, "error: there is nothing"},
		{zipOf(t, 0, good, "README=x"), toDev, `error: "README": want only files named GROUP/DATAID`},
		{zipOf(t, 0, good, "G/../../x=x"), toDev, "error: GROUP/DATAID"},
		{zipOf(t, 0, good, "../x=x"), toDev, `error: group "..": want`},
		{zipOf(t, 0, good, "/x=x"), toDev, `error: group "": want`},
		{zipOf(t, 0, good, good), toDev, "error: has two values"},
		{zipOf(t, 0, good, "G/cipher-aes-db=x"), toDev, "error: encrypted configuration"},
		{zipOf(t, 0, good, "G/b=\xff"), toDev, "error: want text in UTF-8"},
		{zipOf(t, 64<<20, good, "G/b=x"), toDev, "error: more than 128 MiB"},
		{zipOf(t, -1, good), toDev, "error: it is damaged"},
		{old, toDev + " --dry-run", "CHANGE  NAME\ncreate  /nacos\ncreate  /nacos/dev/G/a.yaml\ncreate  /nacos/dev/key:G/100%25\n"},
		{"", "ls /", "zookeeper\n"},

		{old, toDev, "3 created\n"},
		{"", "get /nacos/dev/G/a.yaml", "a: 中\r\n"},
		{zipOf(t, 0, good), toDev, "nothing to do\n"},
		{v2, toDev, "error: this will change 1"},
	} {
		if err := os.WriteFile(file, []byte(c.zip), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := okapi(t, endpoint, strings.Fields(strings.Replace(c.line, "FILE", file, 1))...)
		cause, fails := strings.CutPrefix(c.want, "error: ")
		if fails && !strings.Contains(fmt.Sprint(err), cause) || !fails && (err != nil || got != c.want) {
			t.Errorf("case %d, %s: got %q, %v; want %q", i, c.line, got, err, c.want)
		}
	}
	var out strings.Builder
	if err := (streams{out: &out, errs: &out}).okapi(t.Context(), endpoint, "import", file, "--to", "/nacos/dev", "--yes"); err != nil {
		t.Fatal(err)
	}
	imported, _ := okapi(t, endpoint, "get", "/nacos/dev/G/a.yaml")
	_, err := okapi(t, endpoint, strings.Fields(undo(t, out.String())+" --yes")...)
	if undone, _ := okapi(t, endpoint, "get", "/nacos/dev/G/a.yaml"); err != nil || imported != "new" || undone != "a: 中\r\n" {
		t.Errorf("got %q, and after the undo %q, %v; want the new value, then the old one", imported, undone, err)
	}
}

// zipOf returns a zip of files given as NAME=TEXT. Each claims to have extraBytes more than it has.
func zipOf(t *testing.T, extraBytes int, files ...string) string {
	t.Helper()
	var out strings.Builder
	archive := zip.NewWriter(&out)
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		to, err := archive.CreateRaw(&zip.FileHeader{
			Name: name, CRC32: crc32.ChecksumIEEE([]byte(text)), CompressedSize64: uint64(len(text)), UncompressedSize64: uint64(len(text) + extraBytes),
		})
		if err == nil {
			_, err = io.WriteString(to, text)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
