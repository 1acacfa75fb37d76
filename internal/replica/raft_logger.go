package replica

import (
	"fmt"
	"log/slog"
	"runtime/debug"

	"go.etcd.io/raft/v3"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/invariant"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// raftLogger writes raft's messages to a log. Raft reports broken invariants through Panic and Fatal.
type raftLogger struct{ log *slog.Logger }

// Debug implements raft.Logger, like the methods below.
func (l raftLogger) Debug(v ...any)            { l.log.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Debugf(f string, v ...any) { l.log.Debug(fmt.Sprintf(f, v...)) }

// Info messages are for developers. The Replica itself logs elections and the like.
func (l raftLogger) Info(v ...any)            { l.log.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Infof(f string, v ...any) { l.log.Debug(fmt.Sprintf(f, v...)) }

// Warning messages are raft's view of ordinary faults.
func (l raftLogger) Warning(v ...any)            { l.log.Debug(fmt.Sprint(v...)) }
func (l raftLogger) Warningf(f string, v ...any) { l.log.Debug(fmt.Sprintf(f, v...)) }

// Error messages are rare, and an operator should see them.
func (l raftLogger) Error(v ...any)            { l.log.Error(fmt.Sprint(v...)) }
func (l raftLogger) Errorf(f string, v ...any) { l.log.Error(fmt.Sprintf(f, v...)) }

// Fatal and Panic stop the member.
func (l raftLogger) Fatal(v ...any) { invariant.Assert(false, "raft: "+fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(f string, v ...any) {
	invariant.Assert(false, "raft: "+fmt.Sprintf(f, v...))
}
func (l raftLogger) Panic(v ...any) { invariant.Assert(false, "raft: "+fmt.Sprint(v...)) }
func (l raftLogger) Panicf(f string, v ...any) {
	invariant.Assert(false, "raft: "+fmt.Sprintf(f, v...))
}

// RaftLogger makes raft write to log: its ordinary messages at debug level.
func RaftLogger(log *slog.Logger) raft.Logger { return raftLogger{log} }

// reportDefect reports a command that has just broken a rule of this program. All members have undone it.
func reportDefect(log *slog.Logger, metrics *telemetry.Metrics, d state.Defect) {
	metrics.CommandsUndone.Inc()
	log.Error("a command failed because of a bug in okapi: it was undone, and nothing else is lost; please report this line",
		"entry", d.Index, "command", d.Kind.String(), "rule", d.Rule, "stack", string(debug.Stack()))
}
