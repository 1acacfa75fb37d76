package health

import (
	"fmt"

	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// Finding is a problem of a cluster that the operator should know about, with what to do.
type Finding struct {
	// Severity says how soon the operator should act: api.Critical now, api.Warning today, api.Note when there is time.
	Severity string `json:"severity"`
	// Alert is the name of the rule in deploy/monitoring that reports the same problem. docs/operating/alerts.md
	// explains it.
	Alert string `json:"alert,omitempty"`
	What  string `json:"what"`
	Do    string `json:"do"`
	// Commands are the parts of Do that can be pasted into a shell. The user fills in words in capitals, such as URL.
	Commands []string `json:"commands,omitempty"`
	// state describes the cluster in a few words. It is empty if the cluster works in spite of the problem.
	state string
}

// newFinding returns a finding. Each of commands must be a part of do. They are named here and not searched for in do,
// because do may have texts of members.
func newFinding(severity, alert, what, do string, commands ...string) Finding {
	return Finding{Severity: severity, Alert: alert, What: what, Do: do, Commands: commands}
}

// withState returns a finding that decides how the whole cluster is described.
func (f Finding) withState(state string) Finding {
	f.state = state
	return f
}

// command returns a command of okapi for this cluster, which can be pasted into a shell.
func (r *Report) command(format string, args ...any) string {
	return "okapi " + fmt.Sprintf(format, args...) + r.Flags
}

// pasteable returns a command that has the member's label, or nothing if a shell would not read the label as one plain
// word. A member chooses its own name, and must not choose what the operator runs.
func (m *Member) pasteable(command string) []string {
	if label := m.Label(); telemetry.ShellWord(label) != label || label[0] == '-' {
		return nil
	}
	return []string{command}
}
