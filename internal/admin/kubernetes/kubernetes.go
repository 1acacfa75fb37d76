// Package kubernetes shows what Kubernetes' API server has stored, such as the value of /registry/pods/default/web, as
// the YAML that kubectl prints. The API server stores its own types as protobuf, and custom resources as JSON.
package kubernetes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"sigs.k8s.io/yaml"
)

const (
	// ProtobufPrefix is what all values in protobuf begin with. The envelope follows (runtime.Unknown).
	ProtobufPrefix = "k8s\x00"
	// encryptedPrefix is what encrypted values begin with. Then come the cipher, its version and the name of the key.
	encryptedPrefix = "k8s:enc:"
)

// Object is an object that Kubernetes has stored.
type Object struct {
	version, kind string
	fields        map[string]any
	// typ is the name of its type, and value what was stored. They are empty if that is JSON.
	typ   string
	value []byte
	// unknown is the number of fields that are left out, because a newer Kubernetes has written them.
	unknown int
}

// Decode decodes a value. The object is nil if that is not possible. Then what says what the value is, such as
// "encrypted by Kubernetes", or is empty if Kubernetes has not written it.
func Decode(value []byte) (o *Object, what string) {
	if text, is := bytes.CutPrefix(value, []byte(encryptedPrefix)); is {
		parts := bytes.SplitN(text, []byte(":"), 4)
		if len(parts) < 4 {
			return nil, "encrypted by Kubernetes"
		}
		return nil, fmt.Sprintf("encrypted by Kubernetes (%s %s, key %q), and only its API server can read it", parts[0], parts[1], parts[2])
	}
	if envelope, is := bytes.CutPrefix(value, []byte(ProtobufPrefix)); is {
		return decodeEnvelope(value, envelope)
	}
	return decodeJSON(value), ""
}

func decodeEnvelope(value, envelope []byte) (*Object, string) {
	const damaged = "a damaged object of Kubernetes"
	outer, err := split(envelope)
	inner, inTypeMeta := split(lastOf(outer[1]).bytes)
	if err != nil || inTypeMeta != nil {
		return nil, damaged
	}
	o := &Object{version: string(lastOf(inner[1]).bytes), kind: string(lastOf(inner[2]).bytes), value: value}
	if o.typ = typeOf(o.version, o.kind); o.typ == "" {
		return nil, fmt.Sprintf("an object of Kubernetes of a type that okapi does not know (%q of %q)", o.kind, o.version)
	}
	o.fields = map[string]any{"apiVersion": o.version, "kind": o.kind}
	r := reader{types: types{}}
	if err := r.message(o.typ, lastOf(outer[2]).bytes, o.fields); err != nil {
		return nil, damaged
	}
	o.unknown = r.unknown
	return o, ""
}

// decodeJSON decodes an object that is stored as JSON. Only the API server sets a uid. Without one, it may be a
// manifest that a user has written.
func decodeJSON(value []byte) *Object {
	if !bytes.HasPrefix(value, []byte("{")) {
		return nil
	}
	parsed, _ := parseJSON(value) // Anything else than an object is none of Kubernetes.
	fields, _ := parsed.(map[string]any)
	version, _ := fields["apiVersion"].(string)
	kind, _ := fields["kind"].(string)
	meta, _ := fields["metadata"].(map[string]any)
	if uid, _ := meta["uid"].(string); version == "" || kind == "" || uid == "" {
		return nil
	}
	return &Object{version: version, kind: kind, fields: fields}
}

// IsJSON reports whether the object is stored as JSON, and not as protobuf.
func (o *Object) IsJSON() bool { return o.typ == "" }

// DropManagedFields removes the record of which program manages which field. kubectl does not print it either.
func (o *Object) DropManagedFields() {
	if o == nil {
		return
	}
	if meta, is := o.fields["metadata"].(map[string]any); is {
		delete(meta, "managedFields")
	}
}

// Line returns the object as JSON in one line.
func (o *Object) Line() string {
	text, _ := formatJSON(o.fields) // It was read from the same form.
	return string(text)
}

// YAML returns the object as YAML. See Hide for the data of secrets.
func (o *Object) YAML() string {
	text, err := yaml.Marshal(o.fields)
	if err != nil {
		return fmt.Sprintf("# %v\n", err)
	}
	if o.unknown > 0 {
		what := "1 field that is"
		if o.unknown > 1 {
			what = fmt.Sprintf("%d fields that are", o.unknown)
		}
		return fmt.Sprintf("# Left out: %s newer than this okapi.\n%s", what, text)
	}
	return string(text)
}

// CheckEdit returns nil if Encode can write the object back without a change to what the user leaves alone.
func (o *Object) CheckEdit() error {
	if o.unknown > 0 {
		return errors.New("a newer Kubernetes has written it, with fields that okapi does not know and would lose")
	}
	if back, err := o.Encode(o.YAML()); err != nil || !bytes.Equal(back, o.value) {
		return errors.New("okapi cannot write it back exactly as Kubernetes does")
	}
	return nil
}

// Encode returns the value of the object with other fields. text is the whole object as YAML.
func (o *Object) Encode(text string) ([]byte, error) {
	converted, err := yaml.YAMLToJSONStrict([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("read YAML: %w", err)
	}
	value, err := parseJSON(converted)
	fields, is := value.(map[string]any)
	if err != nil || !is {
		return nil, errors.New("want an object with apiVersion and kind")
	}
	if fields["apiVersion"] != o.version || fields["kind"] != o.kind {
		return nil, fmt.Errorf("apiVersion and kind must stay %s and %s", o.version, o.kind)
	}
	delete(fields, "apiVersion")
	delete(fields, "kind")
	inner, err := writer{types{}}.object(o.typ, fields)
	if err != nil {
		return nil, err
	}
	typeMeta := appendBytes(appendBytes(nil, 1, []byte(o.version)), 2, []byte(o.kind))
	out := appendBytes(appendBytes([]byte(ProtobufPrefix), 1, typeMeta), 2, inner)
	return appendBytes(appendBytes(out, 3, nil), 4, nil), nil
}

// parseJSON parses JSON without a loss of digits.
func parseJSON(text []byte) (value any, err error) {
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	if err = in.Decode(&value); err == nil && in.More() {
		err = errors.New("there is more after the value")
	}
	return value, err
}

// formatJSON writes a value as Kubernetes does: in one line, with sorted names.
func formatJSON(value any) ([]byte, error) {
	var out bytes.Buffer
	err := json.NewEncoder(&out).Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}
