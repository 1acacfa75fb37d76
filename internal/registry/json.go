package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// Object is a JSON object whose large values are shared until it is encoded. Its keys need no escaping.
type Object map[string]any

// EncodedArray is an array of values that are JSON already. encoding/json would parse them again for each client.
type EncodedArray [][]byte

// Text is a string that is shared with the store.
type Text []byte

// AppendJSON appends the JSON of a value. A json.RawMessage must be valid.
func AppendJSON(b []byte, value any) []byte {
	switch v := value.(type) {
	case Object:
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = append(AppendJSON(append(b, `"`+key+`":`...), v[key]), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), '}')
	case EncodedArray:
		b = append(b, '[')
		for _, one := range v {
			b = append(append(b, one...), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), ']')
	case []Object:
		b = append(b, '[')
		for _, one := range v {
			b = append(AppendJSON(b, one), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), ']')
	case []byte:
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), v), '"')
	case json.RawMessage:
		return append(b, v...)
	case Text:
		value = string(v)
	}
	plain, err := json.Marshal(value)
	invariant.Assert(err == nil, "responses have only texts, booleans and finite numbers", err)
	return append(b, plain...)
}

// SizeOf estimates the length of a value as JSON.
func SizeOf(value any) int {
	n := 32
	switch v := value.(type) {
	case Object:
		for _, one := range v {
			n += SizeOf(one)
		}
	case EncodedArray:
		for _, one := range v {
			n += len(one) + 1
		}
	case []string:
		for _, one := range v {
			n += len(one) + len(`"",`)
		}
	case []Object:
		for _, one := range v {
			n += SizeOf(one)
		}
	case []byte:
		n += base64.StdEncoding.EncodedLen(len(v))
	case Text:
		n += len(v)
	case string:
		n += len(v)
	case json.RawMessage:
		n += len(v)
	}
	return n
}

// Send sends a Text as it is, and any other value as JSON. A Content-Type that is set stays. The error says that there
// is no memory for the response.
func Send(ctx context.Context, w http.ResponseWriter, value any) error {
	size := SizeOf(value)
	if err := budget.Prepare(ctx, size); err != nil {
		return err
	}
	body, isText := value.(Text)
	contentType := "text/plain;charset=UTF-8"
	if !isText {
		body, contentType = AppendJSON(make([]byte, 0, size), value), "application/json"
	}
	w.Header().Set("Content-Type", cmp.Or(w.Header().Get("Content-Type"), contentType))
	_, _ = w.Write(body) // An error means that the client has gone.
	return nil
}
