package api

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Name is the name of a znode or a plain key. Its text is /app/config for a znode, key:foo for a key, and hex:00ff for
// a key that is not plain text.
type Name struct {
	// Path is the path of a znode. It is empty for a key.
	Path string
	// Key is the name of a plain key, which may have any bytes.
	Key string
}

// How the texts of keys begin.
const (
	keyScheme = "key:"
	hexScheme = "hex:"
)

// Node reports whether it is the name of a znode.
func (n Name) Node() bool { return n.Path != "" }

// Contains reports whether another name is this one, or below it. Below key:foo and key:foo/ are the keys that begin
// with foo/, and below key: are all.
func (n Name) Contains(other Name) bool {
	top := n.Path + n.Key
	rest, is := strings.CutPrefix(other.Path+other.Key, top)
	return is && n.Node() == other.Node() && (rest == "" || top == "" || rest[0] == '/' || strings.HasSuffix(top, "/"))
}

// IsReserved reports whether it is a znode that belongs to the cluster itself.
func (n Name) IsReserved() bool { return Name{Path: "/zookeeper"}.Contains(n) }

// String returns the text of the name. ParseName parses it.
func (n Name) String() string {
	switch {
	case n.Node():
		return n.Path
	case utf8.ValidString(n.Key) && !strings.ContainsFunc(n.Key, unicode.IsControl):
		return keyScheme + n.Key
	}
	return hexScheme + hex.EncodeToString([]byte(n.Key))
}

// ParseName parses the text of a name. It ignores a slash at the end of a path, because shells add one when they
// complete it.
func ParseName(text string) (Name, error) {
	if strings.HasPrefix(text, "/") {
		if path := strings.TrimRight(text, "/"); path != "" {
			return Name{Path: path}, nil
		}
		return Name{Path: "/"}, nil
	}
	if key, is := strings.CutPrefix(text, keyScheme); is {
		return Name{Key: key}, nil
	}
	if digits, is := strings.CutPrefix(text, hexScheme); is {
		key, err := hex.DecodeString(digits)
		if err != nil {
			return Name{}, fmt.Errorf("%s: want two hexadecimal digits for each byte", text)
		}
		return Name{Key: string(key)}, nil
	}
	if text == "" {
		return Name{}, errors.New("the name is empty: perhaps a shell variable is not set")
	}
	if cluster, name, is := strings.Cut(text, ":"); is && (strings.HasPrefix(name, "/") || strings.HasPrefix(name, keyScheme)) {
		return Name{}, fmt.Errorf("%s: write %s --context %s: only okapi cp and okapi diff take the name of a cluster before that of an item",
			text, name, cluster)
	}
	return Name{}, fmt.Errorf("%s: write /%[1]s for a znode, or key:%[1]s for a key of etcd clients", text)
}

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(text []byte) (err error) {
	*n, err = ParseName(string(text))
	return err
}

// Plain returns the path or the key, as the store sorts it.
func (n Name) Plain() string { return n.Path + n.Key }

// WithPlain returns another name of the same kind: of a znode, or of a key.
func (n Name) WithPlain(text string) Name {
	if n.Node() {
		return Name{Path: text}
	}
	return Name{Key: text}
}

// Unescape returns a name in which the parts that are escaped URLs are plain text. Dubbo names its znodes like that.
func Unescape(name string) string {
	isURL := func(text string) bool {
		return strings.Contains(text, "%3A%2F%2F") || strings.Contains(text, "%3a%2f%2f")
	}
	if !isURL(name) {
		return name
	}
	parts := strings.Split(name, "/")
	for i, part := range parts {
		if plain, err := url.PathUnescape(part); err == nil && isURL(part) {
			parts[i] = plain
		}
	}
	return strings.Join(parts, "/")
}

// IsWithin reports whether a znode is at or below top, or a key begins with it.
func (n Name) IsWithin(top Name) bool {
	if !top.Node() {
		return !n.Node() && strings.HasPrefix(n.Key, top.Key)
	}
	rest, is := strings.CutPrefix(n.Path, strings.TrimSuffix(top.Path, "/"))
	return n.Node() && is && (rest == "" || rest[0] == '/')
}

// NameOf returns the name of a znode, or else of a key.
func NameOf(text string, node bool) Name {
	if node {
		return Name{Path: text}
	}
	return Name{Key: text}
}
