package kubernetes

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// writer encodes what JSON has as Kubernetes' own types encode it, byte for byte.
type writer struct{ types }

// message encodes the fields of an object. It removes each from the object, so that those are left that the type does
// not have.
func (w writer) message(typ string, object map[string]any) (out []byte, err error) {
	for _, f := range w.fields(typ) {
		if f.name == "" {
			inner, err := w.message(f.typ, object)
			if err != nil {
				return nil, err
			}
			out = appendBytes(out, f.number, inner)
			continue
		}
		value := object[f.name]
		delete(object, f.name)
		if out, err = w.field(out, &f, value); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return out, nil
}

// object encodes an object that must not have any other fields.
func (w writer) object(typ string, value any) ([]byte, error) {
	object, is := value.(map[string]any)
	if !is && value != nil {
		return nil, errors.New("want fields with names")
	}
	out, err := w.message(typ, object)
	if err == nil && len(object) > 0 {
		return nil, fmt.Errorf("there is no field %s", slices.Sorted(maps.Keys(object))[0])
	}
	return out, err
}

// field adds the values of a field.
func (w writer) field(out []byte, f *field, value any) ([]byte, error) {
	switch {
	case value == nil && f.shape != single:
		return out, nil
	case f.shape == list:
		all, is := value.([]any)
		if !is {
			return nil, errors.New("want a list")
		}
		for i, one := range all {
			var err error
			if out, err = w.value(out, f.number, f.typ, one); err != nil {
				return nil, fmt.Errorf("%d: %w", i, err)
			}
		}
		return out, nil
	case f.shape == mapping:
		all, is := value.(map[string]any)
		if !is {
			return nil, errors.New("want fields with names")
		}
		for _, key := range slices.Sorted(maps.Keys(all)) {
			entry, err := w.value(appendBytes(nil, 1, []byte(key)), 2, f.typ, all[key])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			out = appendBytes(out, f.number, entry)
		}
		return out, nil
	}
	return w.value(out, f.number, f.typ, value)
}

// value adds one value. If it is nil, it adds the value that is not set.
func (w writer) value(out []byte, number int, typ string, value any) ([]byte, error) {
	switch typ {
	case "string":
		text, err := want[string](value, "a text: put it in quotes")
		return appendBytes(out, number, []byte(text)), err
	case "bytes":
		if value == nil {
			return out, nil
		}
		text, err := want[string](value, "a text in base64")
		data, malformed := base64.StdEncoding.DecodeString(text)
		if err == nil && malformed != nil {
			err = errors.New("want a text in base64")
		}
		return appendBytes(out, number, data), err
	case "bool":
		is, err := want[bool](value, "true or false")
		return appendNumber(out, number, protowire.EncodeBool(is)), err
	case "int32", "int64":
		n, err := integer(value, typ)
		return appendNumber(out, number, uint64(n)), err
	case "double":
		text, err := want[json.Number](value, "a number")
		n, _ := text.Float64() // JSON has no others, and a missing one is 0.
		return protowire.AppendFixed64(protowire.AppendTag(out, protowire.Number(number), protowire.Fixed64Type), math.Float64bits(n)), err
	}
	encode := func(typ string, value any) ([]byte, error) { return w.object(typ, value) }
	if !strings.Contains(typ, "/") {
		encode = encodeSpecial
	}
	inner, err := encode(typ, value)
	return appendBytes(out, number, inner), err
}

// encodeSpecial encodes the types that Kubernetes writes in a way of its own in JSON. See special.
func encodeSpecial(typ string, value any) ([]byte, error) {
	if typ == "JSON" {
		if value == nil {
			return nil, nil
		}
		text, err := formatJSON(value)
		return appendBytes(nil, 1, text), err
	}
	if typ == "Strings" {
		return writer{}.field(nil, &field{number: 1, shape: list, typ: "string"}, value)
	}
	if number, is := value.(json.Number); is && typ == "IntOrString" {
		n, err := integer(number, "int32")
		return appendBytes(appendNumber(appendNumber(nil, 1, 0), 2, uint64(n)), 3, nil), err
	}
	text, is := value.(string)
	switch typ {
	case "Time", "MicroTime":
		if value == nil {
			return nil, nil
		}
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			return nil, errors.New("want a time, such as 2026-12-24T18:00:00Z")
		}
		micros := at.Nanosecond() / 1000 * 1000
		if typ == "Time" {
			micros = 0
		}
		return appendNumber(appendNumber(nil, 1, uint64(at.Unix())), 2, uint64(micros)), nil
	case "Duration":
		span, err := time.ParseDuration(text)
		if err != nil {
			return nil, errors.New("want a duration, such as 1m30s")
		}
		return appendNumber(nil, 1, uint64(span)), nil
	case "IntOrString":
		if !is {
			return nil, errors.New("want a number or a text")
		}
		return appendBytes(appendNumber(appendNumber(nil, 1, 1), 2, 0), 3, []byte(text)), nil
	}
	if number, isNumber := value.(json.Number); isNumber {
		text = number.String()
	}
	if !quantity.MatchString(text) {
		return nil, errors.New("want a quantity, such as 500m, 2 or 1Gi")
	}
	return appendBytes(nil, 1, []byte(text)), nil
}

// quantity is the form of a Quantity.
var quantity = regexp.MustCompile(`^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$`)

// want returns a value of a type. nil is the zero value.
func want[T any](value any, what string) (T, error) {
	typed, is := value.(T)
	if !is && value != nil {
		return typed, errors.New("want " + what)
	}
	return typed, nil
}

// integer returns an integer of a type. nil is 0.
func integer(value any, typ string) (int64, error) {
	if value == nil {
		return 0, nil
	}
	text, err := want[json.Number](value, "a number")
	if err != nil {
		return 0, err
	}
	bits, _ := strconv.Atoi(strings.TrimPrefix(typ, "int"))
	n, err := strconv.ParseInt(text.String(), 10, bits)
	if err != nil {
		return 0, fmt.Errorf("want a whole number of %d bits", bits)
	}
	return n, nil
}

func appendBytes(out []byte, number int, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(out, protowire.Number(number), protowire.BytesType), data)
}

func appendNumber(out []byte, number int, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(out, protowire.Number(number), protowire.VarintType), n)
}
