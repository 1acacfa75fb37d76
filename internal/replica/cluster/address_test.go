package cluster

import "testing"

func TestClientAddress(t *testing.T) {
	for _, c := range [][3]string{
		{"zoo1", "2181", "zoo1:2181"},
		{"zoo1", ":2181", "zoo1:2181"},
		{"10.0.0.1", "0.0.0.0:2181", "10.0.0.1:2181"},
		{"10.0.0.1", "[::]:2181", "10.0.0.1:2181"},
		{"[fd00::1]", "2181", "[fd00::1]:2181"},
		{"10.0.0.1", "192.168.0.1:2181", "192.168.0.1:2181"},
		{"10.0.0.1", "[fd00::2]:2181", "[fd00::2]:2181"},
		{"zoo1", "localhost:2181", ""}, // The others would connect to themselves.
		{"zoo1", "127.0.0.1:2181", ""},
		{"0.0.0.0", "2181", ""},
		{"zoo1", "x\nserver.1=y:2181", ""},
		{"zoo1", "\x00zoo2:2181", ""},                     // members of the last release could not read the log entry
		{"127.0.0.1", "localhost:2181", "localhost:2181"}, // all are on one machine
		{"127.0.0.1", "2181", "127.0.0.1:2181"},
	} {
		if got := ClientAddress(c[0], c[1]); got != c[2] {
			t.Errorf("%s;%s: %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
