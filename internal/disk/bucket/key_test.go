package bucket

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

// TestKeyFiles reads a key in the forms that editors and programs save it in.
func TestKeyFiles(t *testing.T) {
	file := newKey(t)
	key := strings.Split(file, "\n")[1]
	sealed := encryptWith(t, keysOf(t, file), "content")
	for name, text := range map[string]string{
		"without a line end": key,
		"CRLF":               strings.ReplaceAll(file, "\n", "\r\n"),
		"BOM":                "\ufeff" + key + "\r\n",
		"UTF-16":             "\xff\xfe" + strings.Join(strings.Split(key+"\r\n", ""), "\x00") + "\x00",
		"indented":           "\n  # comment\n\t" + key + " \n\n",
		"age-keygen":         "# created: 2026-12-23T14:05:00Z\n# public key: age1example\n" + key + "\n",
		"below a newer one":  newKey(t) + file,
	} {
		if got, err := decrypt(keysOf(t, text), sealed); err != nil || got != "content" {
			t.Errorf("%s: got %q, %v; want the content", name, got, err)
		}
	}
	for name, text := range map[string]string{
		"empty": "", "only a comment": "# " + key, "cut": key[:len(key)-1], "quoted": `"` + key + `"`, "with a damaged second key": file + key[:len(key)-1],
	} {
		path := filepath.Join(t.TempDir(), "key")
		writeFile(t, path, text)
		if _, err := ReadKeys(path); err == nil || !strings.HasPrefix(err.Error(), path) || strings.Contains(err.Error(), key[20:40]) {
			t.Errorf("%s: got %v, want an error that names the file and no key", name, err)
		}
	}
}

func TestFirstKeyEncrypts(t *testing.T) {
	hybrid, err := age.GenerateHybridIdentity() // as age-keygen -pq does
	if err != nil {
		t.Fatal(err)
	}
	old := newKey(t)
	for _, first := range []string{newKey(t), hybrid.String() + "\n"} {
		sealed := encryptWith(t, keysOf(t, first+old), "content")
		if got, err := decrypt(keysOf(t, first), sealed); err != nil || got != "content" {
			t.Errorf("the first key gives %q, %v; want the content", got, err)
		}
		if _, err := decrypt(keysOf(t, old), sealed); !errors.Is(err, ErrWrongKey) {
			t.Errorf("the second key gives %v, want %v", err, ErrWrongKey)
		}
		if _, err := decrypt(keysOf(t, first), sealed[:len(sealed)-1]); err == nil {
			t.Error("a file that is cut can be read")
		}
	}
}

func newKey(t *testing.T) string {
	t.Helper()
	text, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func keysOf(t *testing.T, text string) *Keys {
	t.Helper()
	name := filepath.Join(t.TempDir(), "key")
	writeFile(t, name, text)
	keys, err := ReadKeys(name)
	if err != nil {
		t.Fatalf("read %q: %v", text, err)
	}
	return keys
}

func encryptWith(t *testing.T, keys *Keys, content string) []byte {
	t.Helper()
	var sealed bytes.Buffer
	if err := keys.Encrypt(&sealed, writing(content)); err != nil {
		t.Fatal(err)
	}
	return sealed.Bytes()
}

func decrypt(keys *Keys, sealed []byte) (string, error) {
	plain, err := keys.Decrypt(bytes.NewReader(sealed))
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(plain)
	return string(content), err
}
