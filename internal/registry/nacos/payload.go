package nacos

import (
	"bytes"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/okapi-kv/okapi/internal/registry"
)

// payload is a gRPC message of a client. Its body is JSON.
type payload struct {
	kind, token string
	body        []byte
}

// message is a gRPC message of the server.
type message struct {
	kind string
	body object
}

// The protobuf fields of a payload, of its metadata, of a header, and of the Any that has the JSON.
const (
	fieldMetadata, fieldBody = 2, 3
	fieldType, fieldHeader   = 3, 7
	fieldKey, fieldValue     = 1, 2
	fieldJSON                = 2
)

// encoded is a message in parts, so that the JSON is not copied again.
type encoded [2][]byte

func (m message) encode() encoded {
	begin := func(b []byte, field protowire.Number, size int) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(size))
	}
	body := registry.AppendJSON(make([]byte, 0, registry.SizeOf(m.body)), m.body)
	metadata, inner := append(begin(nil, fieldType, len(m.kind)), m.kind...), begin(nil, fieldJSON, len(body))
	return encoded{slices.Concat(begin(nil, fieldMetadata, len(metadata)), metadata, begin(nil, fieldBody, len(inner)+len(body)), inner), body}
}

// codec is the rpc.Codec. It sends an encoded, and receives into a *payload.
type codec struct{}

// Size implements rpc.Codec.
func (codec) Size(m any) int {
	parts, _ := m.(encoded)
	return len(parts[0]) + len(parts[1])
}

// Encode implements rpc.Codec.
func (codec) Encode(m any) ([][]byte, error) {
	parts, _ := m.(encoded)
	return parts[:], nil
}

// Decode implements rpc.Codec.
func (codec) Decode(b []byte, into any) error {
	var r fieldReader
	p, _ := into.(*payload)
	metadata := r.last(b, fieldMetadata)
	*p = payload{kind: string(r.last(metadata, fieldType)), body: bytes.Clone(r.last(r.last(b, fieldBody), fieldJSON))}
	r.each(metadata, fieldHeader, func(header []byte) {
		if strings.EqualFold(string(r.last(header, fieldKey)), "accessToken") {
			p.token = string(r.last(header, fieldValue))
		}
	})
	return r.err
}

// fieldReader reads protobuf fields that have a length, and keeps any error.
type fieldReader struct{ err error }

func (r *fieldReader) last(b []byte, field protowire.Number) (found []byte) {
	r.each(b, field, func(value []byte) { found = value })
	return found
}

func (r *fieldReader) each(b []byte, field protowire.Number, fn func(value []byte)) {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeField(b)
		if n < 0 {
			r.err = protowire.ParseError(n)
			return
		}
		if number == field && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			value, _ := protowire.ConsumeBytes(b[tag:])
			fn(value)
		}
		b = b[n:]
	}
}
