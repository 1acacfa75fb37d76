package tool

import "testing"

// TestCommands: each command exists once, with a text for the help, and in a group.
func TestCommands(t *testing.T) {
	known := map[string]bool{}
	for _, c := range Commands() {
		if known[c.Name()] || c.Short == "" || c.GroupID == "" {
			t.Errorf("%s is there twice, or has no short text (%q) or group (%q)", c.Name(), c.Short, c.GroupID)
		}
		known[c.Name()] = true
	}
}
