package nacos

import (
	"encoding/json"
	"strings"

	"github.com/okapi-kv/okapi/internal/registry"
)

// metadata are the metadata of an instance.
type metadata map[string]string

// UnmarshalJSON takes numbers and booleans as texts.
func (m *metadata) UnmarshalJSON(text []byte) error {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(text, &values); err != nil {
		return err
	}
	*m = make(metadata, len(values))
	for key, raw := range values {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		(*m)[key] = value
	}
	return nil
}

// parse reads a parameter, which is JSON or K=V,K=V.
func (m *metadata) parse(text string) error {
	if !strings.Contains(text, "=") || strings.HasPrefix(strings.TrimSpace(text), "{") || len(text) > registry.RecordBytesMax {
		return decodeParameter("metadata", text, m)
	}
	*m = metadata{}
	for pair := range strings.SplitSeq(text, ",") {
		key, value, _ := strings.Cut(pair, "=")
		(*m)[key] = value
	}
	return nil
}
