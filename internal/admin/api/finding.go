package api

// Finding is a problem of a server that its operator should know about, with what to do.
type Finding struct {
	// Severity is Critical if the server does not start or work because of it, Warning if it should be corrected soon,
	// and otherwise Note.
	Severity string `json:"severity"`
	What     string `json:"what"`
	Do       string `json:"do"`
	// Commands are the parts of Do that can be pasted into a shell.
	Commands []string `json:"commands,omitempty"`
}

// The severities of a Finding, the worst first.
const (
	Critical = "critical"
	Warning  = "warning"
	Note     = "note"
)
