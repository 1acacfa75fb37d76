package api

// Traffic has the requests of clients to a member during some seconds, the busiest groups first.
type Traffic struct {
	Seconds float64 `json:"seconds"`
	// Requests groups them by kind, Names by the znode or key, and Clients by the address of the client.
	Requests []Tally `json:"requests"`
	Names    []Tally `json:"names"`
	Clients  []Tally `json:"clients"`
	// Slowest has the slowest requests, the slowest first.
	Slowest []Request `json:"slowest"`
}

// Tally has the number and the durations of a group of requests.
type Tally struct {
	// Protocol is the protocol: etcd or ZooKeeper.
	Protocol  string  `json:"door"`
	Name      string  `json:"name"`
	Count     int64   `json:"count"`
	TotalMS   float64 `json:"total_ms"`
	LongestMS float64 `json:"longest_ms"`
	// Bytes is the size of the requests and their answers. It is 0 if it is not known.
	Bytes int64 `json:"bytes,omitempty"`
}

// Request is a request that was answered.
type Request struct {
	Protocol string  `json:"door"`
	Kind     string  `json:"kind"`
	Name     string  `json:"name,omitempty"`
	Client   string  `json:"client"`
	TookMS   float64 `json:"took_ms"`
}
