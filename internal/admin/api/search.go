package api

// SearchLine is a line of the answer to a search. One of its fields is set.
type SearchLine struct {
	Hit *SearchHit `json:"hit,omitempty"`
	// Progress is sent from time to time, and in the last line.
	Progress *SearchProgress `json:"progress,omitempty"`
}

// SearchHit is an item that has the text in its name or in its value.
type SearchHit struct {
	Name Name   `json:"name"`
	Kind string `json:"kind"`
	// InName says that the name has the text. The value is not searched then.
	InName bool `json:"in_name,omitempty"`
	// Line is the first line of the value that has the text. It is nil if the value is not text.
	Line *MatchLine `json:"line,omitempty"`
}

// SearchProgress says how much was searched.
type SearchProgress struct {
	// Items is the number of items so far. Denied is how many of them the caller may not read.
	Items  int64 `json:"items"`
	Denied int64 `json:"denied,omitempty"`
	// Done says that all items were searched. It is false in the last line if the search has ended at its limit.
	Done bool `json:"done,omitempty"`
}
