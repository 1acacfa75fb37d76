package kubernetes

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// wireValue is a value of a field as protobuf has it.
type wireValue struct {
	number uint64
	bytes  []byte // a text or a message; nil for numbers
}

// reader decodes messages to the values that their JSON has.
type reader struct {
	types
	unknown int // the number of fields that the types do not have
}

// message decodes the fields of a message into an object.
func (r *reader) message(typ string, data []byte, into map[string]any) error {
	sent, err := split(data)
	if err != nil {
		return err
	}
	for _, f := range r.fields(typ) {
		values := sent[f.number]
		delete(sent, f.number)
		if f.name == "" {
			if err := r.message(f.typ, lastOf(values).bytes, into); err != nil {
				return err
			}
			continue
		}
		value, empty, err := r.field(&f, values)
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		if !empty || !f.omitEmpty {
			into[f.name] = value
		}
	}
	r.unknown += len(sent)
	return nil
}

// field decodes the values of a field. empty says whether JSON may leave it out.
func (r *reader) field(f *field, values []wireValue) (value any, empty bool, err error) {
	switch {
	case f.shape == single:
		return r.value(f.typ, lastOf(values))
	case len(values) == 0:
		return nil, true, nil
	case f.shape == optional:
		value, _, err = r.value(f.typ, lastOf(values))
		return value, false, err
	case f.shape == list:
		all := make([]any, len(values))
		for i, v := range values {
			if all[i], _, err = r.value(f.typ, v); err != nil {
				return nil, false, err
			}
		}
		return all, false, nil
	}
	all := map[string]any{}
	for _, v := range values {
		entry, err := split(v.bytes)
		if err != nil {
			return nil, false, err
		}
		inner := lastOf(entry[2])
		if inner.bytes == nil { // Values of a map are never null.
			inner.bytes = []byte{}
		}
		if all[string(lastOf(entry[1]).bytes)], _, err = r.value(f.typ, inner); err != nil {
			return nil, false, err
		}
	}
	return all, false, nil
}

// value decodes one value. If it was not sent, v is zero.
func (r *reader) value(typ string, v wireValue) (value any, empty bool, err error) {
	switch typ {
	case "string":
		return string(v.bytes), len(v.bytes) == 0, nil
	case "bytes":
		if v.bytes == nil {
			return nil, true, nil
		}
		return base64.StdEncoding.EncodeToString(v.bytes), len(v.bytes) == 0, nil
	case "bool":
		return v.number != 0, v.number == 0, nil
	case "int32", "int64":
		return int64(v.number), v.number == 0, nil
	case "double":
		return math.Float64frombits(v.number), v.number == 0, nil
	}
	if strings.Contains(typ, "/") {
		object := map[string]any{}
		return object, false, r.message(typ, v.bytes, object)
	}
	sent, err := split(v.bytes)
	value = special(typ, sent)
	return value, value == nil, err
}

// special decodes the types that Kubernetes writes in a way of its own in JSON. sent are the fields of the message. The
// result is nil for a time that is not set.
func special(typ string, sent map[int][]wireValue) any {
	first := lastOf(sent[1])
	switch typ {
	case "Time", "MicroTime":
		switch seconds := int64(first.number); {
		case len(sent) == 0:
			return nil
		case typ == "Time":
			return time.Unix(seconds, 0).UTC().Format(time.RFC3339)
		default:
			return time.Unix(seconds, int64(lastOf(sent[2]).number)).UTC().Format(microTime)
		}
	case "Duration":
		return time.Duration(first.number).String()
	case "Quantity":
		return string(first.bytes)
	case "IntOrString":
		if first.number == 0 {
			return int64(lastOf(sent[2]).number)
		}
		return string(lastOf(sent[3]).bytes)
	case "Strings":
		all := []any{}
		for _, one := range sent[1] {
			all = append(all, string(one.bytes))
		}
		return all
	}
	// It is JSON in the middle of protobuf, such as FieldsV1 and RawExtension.
	if value, err := parseJSON(first.bytes); err == nil || first.bytes == nil {
		return value
	}
	return base64.StdEncoding.EncodeToString(first.bytes)
}

// microTime is the form of a time with microseconds.
const microTime = "2006-01-02T15:04:05.000000Z07:00"

var errDamaged = errors.New("it is damaged")

// split returns the values of the fields of a message by their numbers.
func split(data []byte) (map[int][]wireValue, error) {
	all := map[int][]wireValue{}
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return nil, errDamaged
		}
		data = data[n:]
		var v wireValue
		switch kind {
		case protowire.VarintType:
			v.number, n = protowire.ConsumeVarint(data)
		case protowire.Fixed64Type:
			v.number, n = protowire.ConsumeFixed64(data)
		case protowire.BytesType:
			v.bytes, n = protowire.ConsumeBytes(data)
		default: // Kubernetes has no others.
			n = -1
		}
		if n < 0 {
			return nil, errDamaged
		}
		data = data[n:]
		all[int(number)] = append(all[int(number)], v)
	}
	return all, nil
}

// lastOf returns the last value of a field, which is the one that counts. It is zero if there is none.
func lastOf(values []wireValue) wireValue {
	if len(values) == 0 {
		return wireValue{}
	}
	return values[len(values)-1]
}
