package registry

import "testing"

func TestUsable(t *testing.T) {
	all := []Instance{{ID: "a", Status: Starting}, {ID: "b", Status: Down}, {ID: "c", Status: Doubtful}, {ID: "d", Status: Up}}
	for n, want := range map[int]string{2: "", 3: "c", 4: "d"} {
		got := ""
		for _, in := range (List{Instances: all[:n]}).Usable() {
			got += in.ID
		}
		if got != want {
			t.Errorf("of the first %d instances, %q are usable, want %q", n, got, want)
		}
	}
}
