package zk

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// TestCodesOfRefusals has the number that clients get for each refusal, as in
// org.apache.zookeeper.KeeperException.Code. 1 stands for the end of the connection. Codes that are not listed cannot
// happen to these clients, and are a SystemError.
func TestCodesOfRefusals(t *testing.T) {
	const closed = 1
	want := map[state.Code]jute.ErrorCode{
		state.OK: 0, state.NoNode: -101, state.NoAuth: -102, state.PermissionDenied: -102, state.BadVersion: -103, state.NoChildrenForEphemerals: -108,
		state.NodeExists: -110, state.NotEmpty: -111, state.InvalidACL: -114, state.QuotaExceeded: -125, state.NoSpace: -125, state.BadArguments: -8, state.InvalidPath: -8,
		state.Unimplemented: -6, state.RuntimeInconsistency: -2, state.FollowsZooKeeper: closed,
		state.SessionExpired: closed, state.SessionMoved: closed, state.SequenceGap: closed, state.NotBootstrapped: closed,
	}
	for c := state.OK; c.String() != "unknown code"; c++ {
		code, err := wireCode(c)
		if err != nil {
			code = closed
		}
		wanted, is := want[c]
		if !is {
			wanted = -1
		}
		if code != wanted {
			t.Errorf("%v is answered with %d, want %d", c, code, wanted)
		}
	}
}

// TestCausesOfRefusals: the log and the metrics say why a client was refused, under the names that
// docs/operating/monitoring.md explains.
func TestCausesOfRefusals(t *testing.T) {
	for reason, want := range map[error]telemetry.Cause{
		errNoTLS: "tls-failed", errClearText: "clear-text", errTLS: "tls-at-clear-port", errAuthFailed: "not-identified", errOtherEnsemble: "not-identified", errAuthRequired: "not-identified",
		errFrameLength: "too-large", errInputFull: "too-large", errTooManySessions: "too-many-sessions", errOtherProtocol: "malformed", errGarbledConnect: "malformed",
		errGarbledHeader: "malformed", errGarbledAuth: "malformed", errUnknownOp: "malformed",
		errClosedByClient: "", errSilent: "", errShutdown: "", errAnswered: "", errSessionGone: "", errors.New("any other"): "",
	} {
		var counted []telemetry.Cause
		refusals := telemetry.NewRefusals(slog.New(slog.DiscardHandler), RefusalText, time.Now, func(c telemetry.Cause) { counted = append(counted, c) })
		s := &Server{logger: slog.New(slog.DiscardHandler), srv: &services{refusals: refusals}}
		s.report(&conn{reason: fmt.Errorf("read: %w", reason)})
		if len(counted) > 1 || want == "" && len(counted) > 0 || want != "" && (len(counted) == 0 || counted[0] != want) {
			t.Errorf("%v: counted as %q, want %q", reason, counted, want)
		}
	}
}
