package tool

import (
	"strings"
	"testing"
)

// TestLocksShowsAnExpiredLeader: Kubernetes keeps the name of a leader that has stopped renewing its Lease.
func TestLocksShowsAnExpiredLeader(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	for year, want := range map[string]string{"2001": "expired", "9001": "holds"} {
		name := "key:/registry/leases/default/" + year
		lease := `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"uid":"u"},"spec":{"holderIdentity":"ann","renewTime":"` + year + `-01-01T00:00:00Z"}}`
		if _, err := okapi(t, endpoint, "put", name, lease); err != nil {
			t.Fatal(err)
		}
		out, err := okapi(t, endpoint, "locks", name)
		if line := "kubernetes election " + want + " ann"; err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), line) {
			t.Errorf("%v\n%s\nwant %q", err, out, line)
		}
	}
}
