package zk

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/core/watch"
	"github.com/okapi-kv/okapi/internal/support/budget"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// output holds encoded replies.
type output struct {
	buf []byte
	// eventBytes is the size of the events in buf, takenEventBytes that of those in what was taken last.
	eventBytes, takenEventBytes int
	// stats and connStats count the frames.
	stats     *stats
	connStats *connStats
}

// take returns the encoded bytes, which the caller sends. spare is memory for the next ones.
func (o *output) take(spare []byte) []byte {
	buf := o.buf
	o.buf = spare[:0]
	o.eventBytes, o.takenEventBytes = 0, o.eventBytes
	return buf
}

// drop removes the first n bytes, which the client has got. Events that are left in part count as whole until they are
// taken.
func (o *output) drop(n int) {
	if n < len(o.buf) {
		o.buf = o.buf[n:]
		return
	}
	o.buf, o.eventBytes = o.buf[:0], 0
}

// begin starts the frame of a reply and returns its offset.
func (o *output) begin(h jute.ReplyHeader) (start int) {
	start = len(o.buf)
	o.buf = h.Append(jute.BeginFrame(o.buf))
	return start
}

// end completes the frame.
func (o *output) end(start int) {
	o.buf = jute.EndFrame(o.buf, start)
	o.count(1)
}

func (o *output) count(frames int64) {
	o.stats.sent.Add(frames)
	o.connStats.sent += frames
}

// events adds encoded notifications.
func (o *output) events(frames []byte) {
	o.buf = append(o.buf, frames...)
	o.eventBytes += len(frames)
	n := int64(0)
	for ; len(frames) > 0; n++ {
		frames = frames[jute.FrameHeaderBytes+binary.BigEndian.Uint32(frames):]
	}
	o.count(n)
}

// notice adds a notification.
func (o *output) notice(typ watch.EventType, path string, zxid int64) {
	o.buf = appendNotice(o.buf, typ, path, zxid)
	o.count(1)
}

// connect encodes the answer to a connect request.
func (o *output) connect(m *jute.ConnectResponse) {
	start := len(o.buf)
	o.buf = m.Append(jute.BeginFrame(o.buf))
	o.end(start)
}

// fixed encodes an answer that was known from the start. The answer to a SASL token has a token too, even if it is a
// refusal.
func (o *output) fixed(it *item) {
	start := o.begin(jute.ReplyHeader{Xid: it.xid, Zxid: it.zxid, Err: it.code})
	if it.op == jute.OpSASL {
		o.buf = (&jute.SASLToken{Token: it.token}).Append(o.buf)
	}
	o.end(start)
}

// refuse encodes the answer to a write that was not carried out.
func (o *output) refuse(it *item, zxid int64) {
	o.end(o.begin(jute.ReplyHeader{Xid: it.xid, Zxid: zxid, Err: it.code}))
}

// write encodes the answer to a decided command. A failed multi has its errors in the body, and an error of 0 in the
// header.
func (o *output) write(it *item, code jute.ErrorCode, zxid int64) {
	multi, isMulti := it.result.Body.(*state.MultiResult)
	if isMulti {
		code = jute.CodeOK
	}
	start := o.begin(jute.ReplyHeader{Xid: it.xid, Zxid: zxid, Err: code})
	switch {
	case isMulti:
		o.buf = appendMulti(o.buf, it.replies, multi)
	case code == jute.CodeOK:
		o.buf = appendBody(o.buf, it.op, it.result.Body)
	}
	o.end(start)
}

// read encodes the answer to a read from its results.
func (o *output) read(it *item, l *treeRead, zxid int64) {
	code := it.code
	if code == jute.CodeOK {
		code = replyCode(l.result.code)
	}
	start := o.begin(jute.ReplyHeader{Xid: it.xid, Zxid: zxid, Err: code})
	if code == jute.CodeOK {
		if n := l.size(); n > budget.SmallBytes {
			o.buf = slices.Grow(o.buf, n) // or it could grow to twice as much
		}
		o.buf = appendReadBody(o.buf, it, l)
	}
	o.end(start)
}

// watchReply encodes the answer to a request about watches. Only addWatch has a body: the error code 0.
func (o *output) watchReply(op jute.OpCode, xid int32, zxid int64, code jute.ErrorCode) {
	start := o.begin(jute.ReplyHeader{Xid: xid, Zxid: zxid, Err: code})
	if op == jute.OpAddWatch && code == jute.CodeOK {
		o.buf = (&jute.ErrorResponse{}).Append(o.buf)
	}
	o.end(start)
}

// appendBody adds the body of the answer to a write. op distinguishes the two kinds of answers to a create.
func appendBody(b []byte, op jute.OpCode, body any) []byte {
	switch body := body.(type) {
	case *state.CreateResult:
		if op == jute.OpCreate || op == jute.OpCreateIfNotExists {
			return (&jute.CreateResponse{Path: body.Path}).Append(b)
		}
		m := jute.Create2Response{Path: body.Path, Stat: wireStat(&body.Stat)}
		return m.Append(b)
	case *state.Unchanged:
		if op == jute.OpCreateIfNotExists {
			return (&jute.CreateResponse{Path: body.Path}).Append(b)
		}
	case *state.Stat:
		stat := wireStat(body)
		return stat.Append(b)
	}
	return b
}

// appendMulti adds the response to a multi. If it failed, the response is an error for each operation, of type -1.
func appendMulti(b []byte, replies []jute.OpCode, m *state.MultiResult) []byte {
	failed := false
	for _, code := range m.Codes {
		failed = failed || code != state.OK
	}
	invariant.Assert(len(m.Codes) == len(replies), "a multi has a result for each operation")
	for i, code := range m.Codes {
		if failed {
			b = appendFailure(b, elementCode(replies[i], code))
			continue
		}
		h := jute.MultiHeader{Type: replies[i], Err: jute.CodeOK}
		b = appendBody(h.Append(b), replies[i], m.Bodies[i])
	}
	end := jute.MultiEnd()
	return end.Append(b)
}

// elementCode returns the error of one element of a failed multi. An element whose reply is OpError from the start
// would have made an ephemeral node, where sessions must not own any.
func elementCode(reply jute.OpCode, c state.Code) jute.ErrorCode {
	if reply == jute.OpError && c != state.OK && c != state.RuntimeInconsistency {
		return jute.CodeEphemeralOnLocalSession
	}
	return replyCode(c)
}

// appendFailure adds the element of a multi or multiRead that says that an operation has failed.
func appendFailure(b []byte, code jute.ErrorCode) []byte {
	h := jute.MultiHeader{Type: jute.OpError, Err: code}
	return (&jute.ErrorResponse{Err: code}).Append(h.Append(b))
}

// appendReadBody adds the body of the answer to a read.
func appendReadBody(b []byte, it *item, l *treeRead) []byte {
	s := &l.result
	switch it.op {
	case jute.OpMultiRead:
		return appendMultiRead(b, it, l.parts)
	case jute.OpGetEphemerals:
		return appendPrefixed(b, s.names, it.path)
	case jute.OpGetAllChildrenNumber:
		return jute.AppendInt32(b, s.count)
	case jute.OpSync:
		if it.nullPath {
			return jute.AppendBytes(b, nil)
		}
		return jute.AppendString(b, it.path)
	case jute.OpWhoAmI:
		return appendIdentities(b, it.identities)
	case jute.OpGetACL:
		b = appendACL(b, s.acl)
	case jute.OpGetData, jute.OpReconfig:
		b = jute.AppendBytes(b, s.data)
	case jute.OpGetChildren:
		return l.children.appendChildren(b, it.path, s)
	case jute.OpGetChildren2:
		b = l.children.appendChildren(b, it.path, s)
	case jute.OpExists:
	default:
		return appendClickHouse(b, it.op, s) // Ping has no body.
	}
	stat := wireStat(&s.stat)
	return stat.Append(b)
}

// appendMultiRead adds the response to a multiRead, in which each operation has an outcome of its own. ClickHouse
// Keeper's clients expect a failure only in the header of an element.
func appendMultiRead(b []byte, it *item, parts []readResult) []byte {
	for i := range parts {
		p, op := &parts[i], it.reads[i].op
		if p.code != state.OK && !it.clickHouse {
			b = appendFailure(b, replyCode(p.code))
			continue
		}
		h := jute.MultiHeader{Type: op, Err: replyCode(p.code)}
		b = h.Append(b)
		switch {
		case p.code != state.OK:
		case op == jute.OpGetChildren:
			b = jute.AppendStrings(b, notNull(p.names))
		case op == jute.OpGetData:
			stat := wireStat(&p.stat)
			b = stat.Append(jute.AppendBytes(b, p.data))
		default:
			b = appendClickHouse(b, op, p)
		}
	}
	end := jute.MultiEnd()
	return end.Append(b)
}

// appendPrefixed adds the paths that begin with prefix, which may end within a name. A prefix of blanks, or of a slash
// among blanks, means every path.
func appendPrefixed(b []byte, paths []string, prefix string) []byte {
	// Java's trim cuts everything up to the blank.
	if t := strings.TrimFunc(prefix, func(r rune) bool { return r <= ' ' }); t == "" || t == "/" {
		prefix = ""
	}
	kept := make([]string, 0, len(paths))
	for _, p := range paths {
		if strings.HasPrefix(p, prefix) {
			kept = append(kept, p)
		}
	}
	return jute.AppendStrings(b, kept)
}

// appendIdentities adds the identities of the client.
func appendIdentities(b []byte, ids []command.Identity) []byte {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id command.Identity) bool { return id.Scheme == command.SchemeAnySASL })
	b = jute.AppendInt32(b, int32(len(ids)))
	for _, id := range ids {
		user := id.ID
		if id.Scheme == "digest" {
			user, _, _ = strings.Cut(user, ":") // The digest itself is a secret.
		}
		b = (&jute.ClientInfo{Scheme: id.Scheme, User: user}).Append(b)
	}
	return b
}

// appendACL adds an access list.
func appendACL(b []byte, acl []command.ACL) []byte {
	b = jute.AppendInt32(b, int32(len(acl)))
	for _, a := range acl {
		m := jute.ACL{Perms: int32(a.Perms), Scheme: a.Scheme, ID: a.ID}
		b = m.Append(b)
	}
	return b
}

// notNull returns an empty list for nil, so that clients do not get null.
func notNull(names []string) []string {
	if names == nil {
		return []string{}
	}
	return names
}

// wireStat converts a Stat.
func wireStat(s *state.Stat) jute.Stat {
	return jute.Stat{
		Czxid: s.Czxid, Mzxid: s.Mzxid, Ctime: s.Ctime, Mtime: s.Mtime,
		Version: s.Version, Cversion: s.Cversion, Aversion: s.Aversion,
		EphemeralOwner: s.EphemeralOwner, DataLength: s.DataLength, NumChildren: s.NumChildren,
		Pzxid: s.Pzxid,
	}
}
