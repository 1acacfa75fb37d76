package zk

import (
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TranslateForwarded returns the command for a write that another server has got from its client and sends to this
// member. It returns nil if the record cannot be decoded, or is no write.
func TranslateForwarded(op jute.OpCode, record []byte) command.Command {
	if classOf(op) != classWrite {
		return nil
	}
	r := &jute.Reader{}
	r.Reset(record)
	if cmd, _ := translate(op, r); r.Err() == nil {
		return cmd
	}
	return nil
}

// ErrorCode returns the number that a client of another server gets for a refusal. That server has the connection, so
// there are also codes for the session.
func ErrorCode(c state.Code) jute.ErrorCode {
	switch c {
	case state.SessionExpired:
		return jute.CodeSessionExpired
	case state.SessionMoved:
		return jute.CodeSessionMoved
	}
	return replyCode(c)
}
