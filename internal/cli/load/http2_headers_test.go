package load

import (
	"bytes"
	"fmt"
	"testing"

	"golang.org/x/net/http2/hpack"
)

// TestCallHeaders: a server decodes the headers of all calls, and soon each field takes one byte. That stays true when
// a token comes, and when the server gives up the table.
func TestCallHeaders(t *testing.T) {
	h, server := newCallHeaders("https", "here:1"), hpack.NewDecoder(4096, nil)
	check := func(when string, token string, most int) {
		t.Helper()
		for i, method := range []string{"/a", "/b", "/a", "/b", "/a"} {
			block := h.block(method)
			got, err := server.DecodeFull(block)
			want := []hpack.HeaderField{
				{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: "https"}, {Name: ":path", Value: method}, {Name: ":authority", Value: "here:1"},
				{Name: "content-type", Value: "application/grpc"}, {Name: "te", Value: "trailers"},
			}
			if token != "" {
				want = append(want, hpack.HeaderField{Name: "token", Value: token})
			}
			if fmt.Sprint(got) != fmt.Sprint(want) || err != nil || i > 1 && len(block) > most {
				t.Errorf("%s, call %d has %d bytes: %v, %v, want %v", when, i, len(block), got, err, want)
			}
		}
	}
	check("at first", "", 6)
	h.token = "secret"
	clear(h.indexed)
	check("with a token", "secret", 7)
	h.limitTable(0)
	check("without a table", "secret", 100)
}

// TestReplyHeaders: a call ends with the error that the server gives it, by gRPC or by HTTP. What one answer has does
// not count for the next.
func TestReplyHeaders(t *testing.T) {
	var block bytes.Buffer
	e, client := hpack.NewEncoder(&block), newReplyHeaders()
	for i, c := range []struct {
		fields []string
		want   string
	}{
		{[]string{":status", "200"}, "<nil>"}, {[]string{"grpc-status", "0"}, "<nil>"},
		{[]string{"grpc-status", "14", "grpc-message", "too %25 busy"}, `"too % busy"`}, {[]string{"grpc-status", "14"}, "gRPC status 14"},
		{[]string{":status", "503"}, "HTTP status 503"}, {[]string{"grpc-status", "0"}, "<nil>"}, {[]string{"grpc-status", "0"}, "<nil>"},
		{[]string{"grpc-status", "14"}, "gRPC status 14"}, {[]string{"other", "1"}, "<nil>"}, {[]string{"grpc-status", "0"}, "<nil>"},
		{[]string{":status", "503"}, "HTTP status 503"}, {[]string{"grpc-status", "x"}, `""`}, {[]string{"grpc-status", "0"}, "<nil>"}, {[]string{"grpc-status", "0"}, "<nil>"},
	} {
		block.Reset()
		for f := 0; f < len(c.fields); f += 2 {
			if err := e.WriteField(hpack.HeaderField{Name: c.fields[f], Value: c.fields[f+1]}); err != nil {
				t.Fatal(err)
			}
		}
		if callErr, err := client.read(block.Bytes()); fmt.Sprint(callErr) != c.want || err != nil {
			t.Errorf("answer %d, %q: %v, %v, want %s", i, c.fields, callErr, err, c.want)
		}
	}
	if len(client.good) != 1 {
		t.Errorf("%d blocks are known, want that of the answers without an error", len(client.good))
	}
	for name, bad := range map[string][]byte{"a field that is not in the table": {0xff, 0x7f}, "a field that is cut": {0x40, 5, 'a'}} {
		if _, err := client.read(bad); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
}
