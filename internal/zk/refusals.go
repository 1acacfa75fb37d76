package zk

import (
	"errors"
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// RefusalText begins the lines of the log about clients that are refused.
const RefusalText = "a ZooKeeper client is refused"

// causes are the ends of a connection by which its client is refused, and the cause under which each is counted.
var causes = []struct {
	reason error
	cause  telemetry.Cause
}{
	{errNoTLS, telemetry.TLSFailed},
	{errClearText, telemetry.ClearText},
	{errTLS, telemetry.UnexpectedTLS},
	{errAuthFailed, telemetry.NotIdentified},
	{errOtherEnsemble, telemetry.NotIdentified},
	{errAuthRequired, telemetry.NotIdentified},
	{errFrameLength, telemetry.TooLarge},
	{errInputFull, telemetry.TooLarge},
	{errTooManySessions, telemetry.TooManySessions},
	{errOtherProtocol, telemetry.Malformed},
	{errGarbledConnect, telemetry.Malformed},
	{errGarbledHeader, telemetry.Malformed},
	{errGarbledAuth, telemetry.Malformed},
	{errUnknownOp, telemetry.Malformed},
}

// report logs that a connection has ended, and records it if its client was refused.
func (s *Server) report(c *conn) {
	s.logger.Debug("ZooKeeper connection ended", "remote", c.remote,
		"session", fmt.Sprintf("%#x", uint64(c.caller.Session)), "reason", c.reason)
	for _, known := range causes {
		if errors.Is(c.reason, known.reason) {
			s.srv.refuse(c, known.cause, c.reason)
			return
		}
	}
}

// refuse records that a client is refused.
func (s *services) refuse(c *conn, cause telemetry.Cause, reason any) {
	s.refusals.Happened(c.remote.String(), cause, reason)
}
