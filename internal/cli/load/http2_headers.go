package load

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"golang.org/x/net/http2/hpack"
)

// callHeaders encodes the headers of calls. They are the same for all calls of a method. So after a few calls, the
// table that client and server share has all fields, and each field takes one byte.
type callHeaders struct {
	scheme, authority, token string
	buffer                   bytes.Buffer
	encoder                  *hpack.Encoder
	// indexed has the blocks that stay valid until a new field enters the table.
	indexed map[string][]byte
}

func newCallHeaders(scheme, authority string) *callHeaders {
	h := &callHeaders{scheme: scheme, authority: authority, indexed: map[string][]byte{}}
	h.encoder = hpack.NewEncoder(&h.buffer)
	return h
}

// limitTable sets the maximum size of the table, which the server decides.
func (h *callHeaders) limitTable(bytes uint32) {
	h.encoder.SetMaxDynamicTableSizeLimit(bytes)
	clear(h.indexed)
}

// block returns the encoded headers of a call.
func (h *callHeaders) block(method string) []byte {
	if b := h.indexed[method]; b != nil {
		return b
	}
	h.buffer.Reset()
	for _, f := range []hpack.HeaderField{
		{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: h.scheme}, {Name: ":path", Value: method}, {Name: ":authority", Value: h.authority},
		{Name: "content-type", Value: "application/grpc"}, {Name: "te", Value: "trailers"}, {Name: "token", Value: h.token},
	} {
		if f.Value != "" {
			_ = h.encoder.WriteField(f) // writing to memory cannot fail
		}
	}
	if !indexed(h.buffer.Bytes()) {
		clear(h.indexed)
		return h.buffer.Bytes()
	}
	h.indexed[method] = bytes.Clone(h.buffer.Bytes())
	return h.indexed[method]
}

// indexed returns whether a block has only one-byte references to the table. Such a block does not change the table.
func indexed(block []byte) bool {
	for _, b := range block {
		if b < 0x80 || b == 0xff {
			return false
		}
	}
	return true
}

// replyHeaders decodes the headers and trailers of answers.
type replyHeaders struct {
	decoder *hpack.Decoder
	// good has the settled blocks of answers without an error.
	good [][]byte
	// The content of the last block.
	http, status, message string
}

func newReplyHeaders() *replyHeaders {
	t := new(replyHeaders)
	t.decoder = hpack.NewDecoder(4096, func(f hpack.HeaderField) {
		switch f.Name {
		case ":status":
			t.http = f.Value
		case "grpc-status":
			t.status = f.Value
		case "grpc-message":
			t.message = f.Value
		}
	})
	return t
}

// read decodes a block. callErr is the error that the server reports in it. err says that the block cannot be decoded;
// then the rest of the connection cannot be decoded either.
func (t *replyHeaders) read(block []byte) (callErr, err error) {
	for _, good := range t.good {
		if bytes.Equal(good, block) {
			return nil, nil
		}
	}
	t.http, t.status, t.message = "200", "0", ""
	if _, err := t.decoder.Write(block); err != nil {
		return nil, fmt.Errorf("decode headers: %w", err)
	}
	if err := t.decoder.Close(); err != nil {
		return nil, fmt.Errorf("decode headers: %w", err)
	}
	isIndexed := indexed(block)
	if !isIndexed {
		t.good = nil
	}
	switch {
	case t.status != "0":
		return statusError(t.status, t.message), nil
	case t.http != "200":
		return fmt.Errorf("HTTP status %s", t.http), nil
	case isIndexed:
		t.good = append(t.good, bytes.Clone(block))
	}
	return nil, nil
}

// statusError returns the error of a call, with the server's message.
func statusError(status, message string) error {
	if text, err := url.PathUnescape(message); err == nil {
		message = text
	}
	if code, err := strconv.Atoi(status); err == nil && message == "" {
		return fmt.Errorf("gRPC status %d", code)
	}
	text := strconv.QuoteToGraphic(message)
	switch message {
	case "etcdserver: user name is empty":
		text += ": give a user and a password"
	case "etcdserver: authentication is not enabled":
		text += ": leave out the user"
	}
	return errors.New(text)
}
