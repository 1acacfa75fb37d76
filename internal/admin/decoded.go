package admin

import (
	"bytes"
	"encoding/binary"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/kubernetes"
)

// The limits of an object that is decoded. Two bytes of protobuf can stand for an object with dozens of fields, and
// each level of nesting indents all lines of YAML within it.
const (
	objectBytesMax  = 2 << 20
	objectFieldsMax = 20_000 // texts and messages in protobuf
	objectLevelsMax = 100
	objectPartsMax  = 50_000  // values in its JSON
	objectIndentMax = 8 << 20 // the bytes of its JSON times the levels
)

// needsValues reports whether the items of a query are converted with their values. Call decodeItems for them then.
func (q *query) needsValues() bool { return q.values || q.decode }

// decodeItems sets Decoded, if the query wants that, and removes values that it does not want. was and is are an item
// at two moments, and each may be nil. It takes long: the store must not be locked.
func (q *query) decodeItems(was, is *api.Item) {
	if !q.decode {
		return
	}
	before, after := objectOf(was), objectOf(is)
	kubernetes.Hide(before, after, "okapi get --show-secrets")
	for _, side := range []struct {
		it     *api.Item
		object *kubernetes.Object
	}{{was, before}, {is, after}} {
		if side.object != nil {
			side.it.Decoded = side.object.YAML()
		}
		if side.it != nil && !q.values {
			side.it.Value = api.Value{}
		}
	}
}

// objectOf returns the object of Kubernetes in the value of an item, without managed fields. It returns nil if the
// value is none in protobuf, or exceeds a limit.
func objectOf(it *api.Item) *kubernetes.Object {
	if it == nil || it.Size > objectBytesMax {
		return nil
	}
	value, _ := it.Bytes() // This package has encoded it.
	envelope, is := bytes.CutPrefix(value, []byte(kubernetes.ProtobufPrefix))
	if !is || protobufFields(envelope, 0) > objectFieldsMax {
		return nil
	}
	o, _ := kubernetes.Decode(value)
	if o == nil {
		return nil
	}
	o.DropManagedFields()
	text := []byte(o.Line())
	if n, levels := jsonShape(text); n > objectPartsMax || levels > objectLevelsMax || len(text)*levels > objectIndentMax {
		return nil
	}
	return o
}

// protobufFields counts the texts and messages in a message, at all levels. It knows no types, so it also counts within
// a text, as far as that looks like a message. The result exceeds objectFieldsMax if there are too many levels.
func protobufFields(message []byte, level int) (n int) {
	const varint, fixed64, delimited = 0, 1, 2 // the wire types that Kubernetes uses
	if level > objectLevelsMax {
		return objectFieldsMax + 1
	}
	for n <= objectFieldsMax {
		tag, size := binary.Uvarint(message)
		if size <= 0 {
			break
		}
		message = message[size:]
		number, size := binary.Uvarint(message)
		switch kind := tag & 7; {
		case kind == fixed64 && len(message) >= 8:
			size = 8
		case kind == varint && size > 0:
		case kind == delimited && size > 0 && number <= uint64(len(message)-size):
			n += 1 + protobufFields(message[size:][:number], level+1)
			size += int(number)
		default:
			return n
		}
		message = message[size:]
	}
	return n
}
