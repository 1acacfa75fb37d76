package api

import "time"

// Timeline has the events and the load of a cluster in the last day.
type Timeline struct {
	// Events has the oldest first.
	Events []Event `json:"events,omitempty"`
	// Rates has the samples of each member, by name, the oldest first. Those of the last hour are ten seconds apart.
	// Older ones have the peaks of two minutes.
	Rates map[string][]RateSample `json:"rates,omitempty"`
	// Unreachable names the members that have not answered. Their latest events may be missing.
	Unreachable []string `json:"unreachable,omitempty"`
}

// Event is something that a member has seen.
type Event struct {
	// Time is by the clock of that member. No other event of the member has the same.
	Time   time.Time `json:"time"`
	Member string    `json:"member"`
	// Severity is Critical, Warning or Note.
	Severity string `json:"severity"`
	Text     string `json:"text"`
	// Count is how often it happened within a minute. Details are those of the worst case.
	Count   int               `json:"count"`
	Details map[string]string `json:"details,omitempty"`
}
