package api

import (
	"encoding/json"
	"testing"
)

// TestParseName: each text stands for one znode or key, and comes back from its name. An error says what to write.
func TestParseName(t *testing.T) {
	for _, c := range []struct {
		text string
		want Name
		back string // the text of the name, if it is another one
	}{
		{"/", Name{Path: "/"}, ""},
		{"///", Name{Path: "/"}, "/"},
		{"/app/config", Name{Path: "/app/config"}, ""},
		{"/app/", Name{Path: "/app"}, "/app"},
		{"key:", Name{}, ""},
		{"key:foo", Name{Key: "foo"}, ""},
		{"key:/app/", Name{Key: "/app/"}, ""},
		{"key:hex:00", Name{Key: "hex:00"}, ""},
		{"hex:00ff", Name{Key: "\x00\xff"}, ""},
		{"hex:FF", Name{Key: "\xff"}, "hex:ff"},
		{"hex:0a", Name{Key: "\n"}, ""},
		{"hex:61", Name{Key: "a"}, "key:a"},
	} {
		got, err := ParseName(c.text)
		if back := got.String(); err != nil || got != c.want || got.Node() != (c.want.Path != "") || c.back == "" && back != c.text || c.back != "" && back != c.back {
			t.Errorf("%s is %+v, %v, want %+v; its text is %s, want %s", c.text, got, err, c.want, back, c.back)
		}
	}
	for text, want := range map[string]string{
		"":             "the name is empty: perhaps a shell variable is not set",
		"hex:0":        "hex:0: want two hexadecimal digits for each byte",
		"hex:xy":       "hex:xy: want two hexadecimal digits for each byte",
		"app":          "app: write /app for a znode, or key:app for a key of etcd clients",
		"a:b":          "a:b: write /a:b for a znode, or key:a:b for a key of etcd clients",
		"prod:/app":    "prod:/app: write /app --context prod: only okapi cp and okapi diff take the name of a cluster before that of an item",
		"prod:key:foo": "prod:key:foo: write key:foo --context prod: only okapi cp and okapi diff take the name of a cluster before that of an item",
	} {
		if got, err := ParseName(text); err == nil || err.Error() != want || got != (Name{}) {
			t.Errorf("%q is %+v, %v, want %s", text, got, err, want)
		}
	}
}

// TestNamesInJSON: names and ids are texts in JSON, and a wrong one is an error.
func TestNamesInJSON(t *testing.T) {
	type both struct {
		Name Name `json:"name"`
		ID   ID   `json:"id"`
	}
	const text = `{"name":"key:foo","id":"cafe"}`
	var got both
	if err := json.Unmarshal([]byte(text), &got); err != nil || got != (both{Name{Key: "foo"}, 0xcafe}) {
		t.Errorf("%s is read as %+v, %v", text, got, err)
	}
	if back, err := json.Marshal(got); err != nil || string(back) != text || got.ID.String() != "cafe" {
		t.Errorf("%+v is written as %s, %v, want %s", got, back, err, text)
	}
	for _, wrong := range []string{`{"name":"foo"}`, `{"id":"n1"}`} {
		if err := json.Unmarshal([]byte(wrong), &got); err == nil {
			t.Errorf("%s is read as %+v", wrong, got)
		}
	}
}

// TestValues: a value comes back byte for byte, as text if it is text. Null is not the same as empty.
func TestValues(t *testing.T) {
	for _, c := range []struct {
		data []byte
		want string
	}{
		{nil, `{"value":null}`}, {[]byte{}, `{"value":""}`}, {[]byte("ä\n"), `{"value":"ä\n"}`}, {[]byte("\xff\x00"), `{"value":null,"value_base64":"/wA="}`},
	} {
		text, err := json.Marshal(ValueOf(c.data))
		if err != nil || string(text) != c.want {
			t.Errorf("%q is written as %s, %v, want %s", c.data, text, err, c.want)
		}
		var back Value
		if err := json.Unmarshal(text, &back); err != nil {
			t.Fatal(err)
		}
		if got, err := back.Bytes(); err != nil || string(got) != string(c.data) || (got == nil) != (c.data == nil) {
			t.Errorf("%s is read as %q, %v, want %q", text, got, err, c.data)
		}
	}
	if got, err := (Value{Binary: new("no Base64")}).Bytes(); err == nil {
		t.Errorf("a value that is no Base64 is read as %q", got)
	}
}
