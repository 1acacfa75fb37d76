package budget

import (
	"errors"
	"io"
	"net/http"
)

const (
	// bodiesPart says how much memory the bodies of HTTP requests may have, in addition to that for answers: a quarter
	// as much.
	bodiesPart = 4
	// bodyBytesMax is how much of one body counts. Only handlers that serve one request at a time keep more of it.
	bodyBytesMax = 8 << 20
)

// errBodies refuses a request if there is no memory for its body.
var errBodies = errors.New("okapi: this member is receiving too many large requests. This one was not carried out: try again later")

// body is the body of an HTTP request. What its handler has read of it counts until the handler returns, because the
// handler may keep it. The first SmallBytes do not count.
type body struct {
	io.ReadCloser
	answer         *answer
	read, reserved int64
}

// withBody makes r count the memory of its body. release gives the memory back.
func (a *answer) withBody(r *http.Request) (release func()) {
	if r.Body == nil || r.Body == http.NoBody {
		return func() {}
	}
	b := &body{ReadCloser: r.Body, answer: a}
	r.Body = b
	return func() { a.memory.bodies.Add(-b.reserved) }
}

// Read implements io.Reader. If there is no memory for more, it answers the request with an error.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += int64(n)
	if b.read <= SmallBytes || b.reserved == bodyBytesMax {
		return n, err
	}
	memory, more := b.answer.memory, min(b.read, bodyBytesMax)-b.reserved
	if memory.bodies.Add(more) > memory.max/bodiesPart {
		memory.bodies.Add(-more)
		b.answer.refuse(errBodies)
		return 0, errBodies
	}
	b.reserved += more
	return n, err
}
