package eureka

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/xml"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/invariant"
)

// document is a response with instances. It is safe for concurrent use.
type document struct {
	root root
	hash hashCode
	// version must change with the state: Python's client skips a delta with the last version and hash code.
	version uint64
	// instances are grouped by their applications.
	instances []*listed

	// zipped has the compressed forms. They are small enough to keep.
	zipped [formats]struct {
		sync.Once
		body []byte
	}
}

// root is the outermost element of a document.
type root int

const (
	allApplications root = iota
	oneApplication
	oneInstance
)

type format int

const (
	formatJSON format = iota
	formatXML
	formats
)

// listed is an instance that never changes, and is encoded at most once in each format.
type listed struct {
	*instance
	// revision is that of the entry. It shows a change that was undone, which a client may have seen at another member.
	revision int64
	encoded  [formats]func() []byte
}

func newListed(in *instance, revision int64) *listed {
	return &listed{in, revision, [formats]func() []byte{
		formatJSON: sync.OnceValue(func() []byte { return registry.AppendJSON(nil, in) }),
		formatXML: sync.OnceValue(func() []byte {
			text, err := xml.Marshal(in)
			invariant.Assert(err == nil, "an instance has only texts and numbers", err)
			return bytes.Clone(text)
		}),
	}}
}

// syntax has the texts before and after the parts of a document. VERSION and HASH are placeholders.
type syntax struct {
	contentType, separator string
	roots                  [3][2]string
	application            [2]string
	quote                  func(string) string
}

func (f format) syntax() syntax {
	if f == formatJSON {
		return syntax{
			contentType: "application/json", separator: ",", application: [2]string{`{"name":%s,"instance":[`, `]}`},
			quote: func(text string) string { return string(registry.AppendJSON(nil, text)) },
			roots: [3][2]string{
				allApplications: {`{"applications":{"versions__delta":"VERSION","apps__hashcode":"HASH","application":[`, `]}}`},
				oneApplication:  {`{"application":`, `}`},
				oneInstance:     {`{"instance":`, `}`},
			},
		}
	}
	return syntax{
		contentType: "application/xml", application: [2]string{`<application><name>%s</name>`, `</application>`},
		quote: func(text string) string {
			var b strings.Builder
			xml.Escape(&b, []byte(text))
			return b.String()
		},
		roots: [3][2]string{
			allApplications: {`<applications><versions__delta>VERSION</versions__delta><apps__hashcode>HASH</apps__hashcode>`, `</applications>`},
		},
	}
}

// encode returns the pieces of the document. Those of instances are shared.
func (d *document) encode(f format) (pieces net.Buffers) {
	s := f.syntax()
	separator := []byte(s.separator)
	isEdge := func(i, beside int) bool {
		return d.root != oneInstance && (beside < 0 || beside == len(d.instances) || d.instances[i].App != d.instances[beside].App)
	}
	head := strings.Replace(s.roots[d.root][0], "VERSION", strconv.FormatUint(d.version, 10), 1)
	pieces = append(pieces, []byte(strings.Replace(head, "HASH", string(d.hash), 1)))
	for i, one := range d.instances {
		if i > 0 {
			pieces = append(pieces, separator)
		}
		if isEdge(i, i-1) {
			pieces = append(pieces, fmt.Appendf(nil, s.application[0], s.quote(one.App)))
		}
		if pieces = append(pieces, one.encoded[f]()); isEdge(i, i+1) {
			pieces = append(pieces, []byte(s.application[1]))
		}
	}
	return append(pieces, []byte(s.roots[d.root][1]))
}

func (d *document) zip(f format) []byte {
	z := &d.zipped[f]
	z.Do(func() {
		var b bytes.Buffer
		w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // The level is valid, and a buffer takes all writes.
		_, _ = new(d.encode(f)).WriteTo(w)
		_ = w.Close()
		z.body = b.Bytes()
	})
	return z.body
}

// zippedMin is how many instances are worth the megabyte that a compressor takes.
const zippedMin = 16

// send answers in XML, unless the client asks for JSON.
func (c *call) send(ctx context.Context, d *document) error {
	f := formatXML
	if strings.Contains(strings.Join(c.r.Header.Values("Accept"), ","), "json") {
		f = formatJSON
	}
	var pieces [][]byte
	isZipped := d.root == allApplications && len(d.instances) >= zippedMin && strings.Contains(c.r.Header.Get("Accept-Encoding"), "gzip")
	if isZipped {
		pieces = [][]byte{d.zip(f)}
	} else {
		pieces = d.encode(f)
	}
	if err := budget.Prepare(ctx, registry.SizeOf(registry.EncodedArray(pieces))); err != nil {
		return err
	}
	if c.w.Header().Set("Content-Type", f.syntax().contentType); isZipped {
		c.w.Header().Set("Content-Encoding", "gzip")
	}
	_, _ = c.w.Write(bytes.Join(pieces, nil)) // An error means that the client has gone.
	return nil
}
