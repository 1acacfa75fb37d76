package transport

import (
	"net"
	"slices"
	"sync"
)

// handshakesMax is how many accepted connections may be without a finished handshake.
const handshakesMax = 64

// handshakes limits the connections whose handshake has not finished. When there are too many, it closes the oldest.
type handshakes struct {
	limit int

	mu      sync.Mutex
	pending []net.Conn // oldest first
}

func (h *handshakes) begin(conn net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.pending) >= h.limit {
		_ = h.pending[0].Close()
		h.pending = slices.Delete(h.pending, 0, 1)
	}
	h.pending = append(h.pending, conn)
}

func (h *handshakes) end(conn net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.Index(h.pending, conn); i >= 0 {
		h.pending = slices.Delete(h.pending, i, i+1)
	}
}

func newHandshakes(limit int) *handshakes {
	return &handshakes{limit: limit}
}
