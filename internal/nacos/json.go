package nacos

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// object is a JSON object whose large values are shared until it is encoded. Its keys need no escaping.
type object map[string]any

// encodedArray is an array of values that are JSON already. encoding/json would parse them again for each client.
type encodedArray [][]byte

// text is a string that is shared with the store.
type text []byte

func appendJSON(b []byte, value any) []byte {
	switch v := value.(type) {
	case object:
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = append(appendJSON(append(b, `"`+key+`":`...), v[key]), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), '}')
	case encodedArray:
		b = append(b, '[')
		for _, one := range v {
			b = append(append(b, one...), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), ']')
	case text:
		value = string(v)
	}
	plain, err := json.Marshal(value)
	invariant.Assert(err == nil, "responses have only texts, booleans and finite numbers", err)
	return append(b, plain...)
}

// sizeOf estimates the length of a value as JSON.
func sizeOf(value any) int {
	n := 32
	switch v := value.(type) {
	case object:
		for _, one := range v {
			n += sizeOf(one)
		}
	case encodedArray:
		for _, one := range v {
			n += len(one) + 1
		}
	case []string:
		n *= len(v)
	case []configName:
		n *= 3 * len(v)
	case text:
		n += len(v)
	}
	return n
}
