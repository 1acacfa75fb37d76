package api

// FollowingEtcd says which etcd a cluster follows, and how far the copy is.
type FollowingEtcd struct {
	// Phase is "starting" until the cluster has connected to the etcd that it is to follow, "copying" until all keys
	// are there, and then "following". It is "giving back" while a replaced etcd gets the changes of this cluster. It
	// is empty if the cluster follows no etcd.
	Phase string `json:"phase,omitempty"`
	// NotEmpty says that the cluster cannot begin to follow, because clients have written keys here, or had leases.
	NotEmpty bool `json:"not_empty,omitempty"`
	// Servers are the client URLs of the etcd.
	Servers []string `json:"servers,omitempty"`
	// Revision is that of the last change that is here.
	Revision int64 `json:"revision,omitempty"`

	// Server is the server that sends the changes to the leader of the cluster. It is empty if none does; then Problem
	// says why.
	Server  string `json:"server,omitempty"`
	Problem string `json:"problem,omitempty"`
	// ForwardProblem says why this member cannot connect to the etcd for its clients.
	ForwardProblem string `json:"forward_problem,omitempty"`
	// NoSpace says that the followed etcd refuses puts, because it has reached its quota.
	NoSpace bool `json:"no_space,omitempty"`
	// ReplacedRuns says that the cluster has replaced the etcd, and that clients write there again.
	ReplacedRuns bool `json:"replaced_runs,omitempty"`
	// Missing is how many revisions of the etcd are not here yet, and BehindMS how old the copy may be.
	Missing  int64 `json:"missing"`
	BehindMS int64 `json:"behind_ms"`
	// CatchingUp says that okapi has connected, and does not know yet how much is missing.
	CatchingUp bool `json:"catching_up,omitempty"`
	// Rejected says that okapi has stopped following for good, as Problem explains. Only the action resume ends that.
	Rejected bool `json:"rejected,omitempty"`
	// Cutover is the finish or undo that has not ended yet.
	Cutover *Cutover `json:"cutover,omitempty"`
	// ReadOnly says that clients can only read here, because of --follow-read-only.
	ReadOnly bool `json:"read_only,omitempty"`
	// StoppedChecks says that Consul clients have registered checks, which do not run since a rollback. Only a member
	// that serves these clients tells that.
	StoppedChecks bool `json:"stopped_checks,omitempty"`
	// PausedMS is for how long clients could not write during the last finish or undo.
	PausedMS int64 `json:"paused_ms,omitempty"`
}
