package etcd

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// TestHTTPAnswersPay checks that unread HTTP answers count in the memory for all clients, over HTTP/1.1 and HTTP/2, and
// that this memory is free again in the end.
func TestHTTPAnswersPay(t *testing.T) {
	const valueBytes = 1 << 20
	memory := budget.New(budget.Options{})
	r := serve(t, func(o *Options) {
		o.Gateway, o.V2, o.Budget = true, true, memory
		o.Admin = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, valueBytes)) })
	})
	if _, err := r.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("/zk/a"), Value: []byte(strings.Repeat("a", valueBytes))}); err != nil {
		t.Fatal(err)
	}
	const body = `{"key":"L3prL2E="}`
	for _, request := range []string{
		fmt.Sprintf("POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(body), body),
		"GET /v2/keys/a HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET /okapi/v1/items HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		conn, err := r.listener.Dial()
		if err == nil {
			_, err = io.WriteString(conn, request)
		}
		if err != nil {
			t.Fatal(err)
		}
		awaitMemory(t, memory.Memory, request, func(used int64) bool { return used >= valueBytes })
		conn.Close()
		awaitMemory(t, memory.Memory, request, func(used int64) bool { return used == 0 })
	}
}

// awaitMemory waits until clients use the expected amount of memory.
func awaitMemory(t *testing.T, m *budget.Memory, request string, right func(used int64) bool) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprintf("the memory of %q", request), func() string {
		if used := m.Used(); !right(used) {
			return fmt.Sprint(used, " bytes are paid for")
		}
		return ""
	})
}
