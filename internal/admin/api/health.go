package api

// StatusAnswers are the answers of a cluster's members to a request for their status.
type StatusAnswers struct {
	Answers []StatusAnswer `json:"answers"`
	// Flags select the cluster, each after a blank. They are added to okapi's commands in the findings.
	Flags string `json:"flags,omitempty"`
}

// StatusAnswer is the answer at one client URL. Status is nil if there was none. Then Error says why.
type StatusAnswer struct {
	URL string `json:"url"`
	// Member is the member that was asked, if another one has forwarded the request.
	Member ID      `json:"member,omitzero"`
	Status *Status `json:"status,omitempty"`
	Error  string  `json:"error,omitempty"`
}

// Health says what needs attention in a cluster, as okapi status does.
type Health struct {
	// Healthy says that nothing needs attention. State describes the cluster in a few words.
	Healthy bool   `json:"healthy"`
	State   string `json:"state"`
	// Findings has the worst first.
	Findings []Finding `json:"findings"`
}
