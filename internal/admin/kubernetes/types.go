package kubernetes

import (
	_ "embed" // for types.txt
	"strconv"
	"strings"
)

// typesText has the fields of all types that Kubernetes stores as protobuf. test/kubernetes writes it, from Kubernetes'
// own types. A server never reads it, so it costs no memory there.
//
//go:embed types.txt
var typesText string

// shape says how often a field occurs.
type shape byte

const (
	single   shape = '-' // always written, even if it is zero
	optional shape = '?'
	list     shape = '*'
	mapping  shape = ':' // keys are strings
)

// field is a field of a type.
type field struct {
	number int
	name   string // in JSON and YAML; empty if the fields of typ stand in its place
	shape  shape
	// typ is a scalar (string, bytes, bool, int32, int64 or double), a type that has a form of its own in JSON (see
	// special), or the name of a type with a slash.
	typ       string
	omitEmpty bool // JSON leaves it out if it is empty
}

// types finds the fields of types. It reads only those that it is asked for.
type types map[string][]field

// fields returns the fields of a type in the order of their numbers, which is also that of the encoding.
func (t types) fields(name string) []field {
	if known, found := t[name]; found {
		return known
	}
	_, text, _ := strings.Cut(typesText, "\n"+name+"\n")
	var all []field
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if line[0] != ' ' || len(words) < 4 {
			break
		}
		number, _ := strconv.Atoi(words[0]) // A test reads all numbers.
		all = append(all, field{number: number, name: strings.Trim(words[1], "-"), shape: shape(words[2][0]), typ: words[3], omitEmpty: len(words) > 4})
	}
	t[name] = all
	return all
}

// typeOf returns the name of the type of a kind. It is empty if the kind is not known.
func typeOf(apiVersion, kind string) string {
	_, text, _ := strings.Cut(typesText, "\nkind "+apiVersion+" "+kind+" ")
	name, _, _ := strings.Cut(text, "\n")
	return name
}
