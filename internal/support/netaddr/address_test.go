package netaddr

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

// TestIsOwn: loopback and unspecified addresses mean this machine to every caller, so other members cannot use them.
func TestIsOwn(t *testing.T) {
	for host, want := range map[string]bool{
		"localhost": true, "127.0.0.1": true, "127.0.0.9": true, "::1": true, "[::1]": true, "0.0.0.0": true, "::": true, "10.0.0.1": false, "fe80::1": false, "n1": false, "": false,
	} {
		if got := IsLocalHost(host); got != want {
			t.Errorf("%q: %v, want %v", host, got, want)
		}
	}
}
