package zkfile

import (
	"hash/adler32"
	"io"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// EncodeStream writes a snapshot of a view as the leader of a ZooKeeper sends it to another server: without header and
// checksums. The machine of the view may change meanwhile, if the view has an Aside.
func EncodeStream(out io.Writer, v state.View) error {
	w := &writer{out: out, sum: adler32.New(), aside: v.Aside}
	if w.aside != nil {
		v.Yield = func() { w.aside(w.flush) }
	}
	w.tree(v)
	w.finish()
	return w.err
}

// SessionPassword returns the password that each ZooKeeper derives from the id of a session.
func SessionPassword(session int64) [command.PasswordSize]byte { return password(session) }
