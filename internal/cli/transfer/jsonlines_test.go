package transfer

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// read returns the items of a text, each as "name=value", and the error.
func read(t *testing.T, text string) (got string) {
	t.Helper()
	err := ReadLines("x", strings.NewReader(text), false)(t.Context(), func(it *api.Item) error {
		value, err := it.Bytes()
		got += fmt.Sprintf("%v=%s ", it.Name, value)
		return err
	})
	if err != nil {
		got += err.Error()
	}
	return got
}

func wide(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b.WriteByte(byte(unit))
		b.WriteByte(byte(unit >> 8))
	}
	return b.String()
}

// TestReadLines: people edit exports with all kinds of programs. The result is read correctly, or refused with the
// number of the line and the reason.
func TestReadLines(t *testing.T) {
	a, b := `{"name":"/a","kind":"persistent","value":"ä\r\n"}`, `{"name":"key:b","kind":"key","value_base64":"/w=="}`
	both := "/a=ä\r\n key:b=\xff "
	for text, want := range map[string]string{
		a + "\n" + b + "\n":                     both,
		a + "\n" + b:                            both,
		"\ufeff" + a + "\r\n" + b + "\r\n\r\n":  both,
		"[" + a + ",\n" + b + "]\n":             both,
		strings.ReplaceAll(a, ",", ",\n  ") + b: both,
		"":                                      "",
		wide(a):                                 "x, line 1: this is no UTF-8: save the file as UTF-8",
		a + "\n" + b + "\n{\"name\":\"/c\",\"value\":\"\xe4\"}\n": both + "x, line 3: this is no UTF-8: save the file as UTF-8",
		a + "\n{\"name\":\"/c\",\"val":                            "/a=ä\r\n x, line 2: the file ends in the middle of an item: it is incomplete",
		"[" + a + ",\n" + b:                                       both + "x, line 1: the file ends in the middle of an item: it is incomplete",
		"\n\n" + `{"name":"/c","valeu":"x"}`:                      `x, line 3: unknown field "valeu"`,
		`{"name":"/c","value":7}`:                                 "x, line 1: want an item as okapi export writes it: value is no string",
		`{"name":"c","value":"x"}`:                                "x, line 1: c: write /c for a znode, or key:c for a key of etcd clients",
		`{"name":"/c","value":null,"size":3}`:                     "x, line 1: /c: the value is missing: okapi export writes it",
		`{"value":"x"}`:                                           "x, line 1: the item has no name",
		"name,value\n/a,1\n":                                      "x, line 1: want an item as okapi export writes it, in JSON: invalid character 'a' in literal null (expecting 'u'); okapi put NAME --file FILE writes a file as a value",
		a + "\n}\n":                                               "/a=ä\r\n x, line 1: want an item as okapi export writes it, in JSON: invalid character '}' looking for beginning of value; okapi put NAME --file FILE writes a file as a value",
	} {
		if got := read(t, text); got != want {
			t.Errorf("%q is read as\n%q, want\n%q", text, got, want)
		}
	}
}
