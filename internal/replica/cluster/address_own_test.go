package cluster

import "testing"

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
