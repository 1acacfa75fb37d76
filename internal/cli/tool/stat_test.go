package tool

import (
	"strings"
	"testing"
)

// TestStatOfKubernetes: okapi stat shows which programs have changed an object of Kubernetes. For the cluster, the API
// server has written all of them.
func TestStatOfKubernetes(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	const name = "key:/registry/backups/shop/a"
	if _, err := okapi(t, endpoint, "put", name, `{"apiVersion":"v1","kind":"Backup","metadata":{"uid":"1","managedFields":[{"manager":"kubectl-edit","time":"2026-12-24T20:04:53Z"}]}}`); err != nil {
		t.Fatal(err)
	}
	if out, err := okapi(t, endpoint, "stat", name); err != nil || !strings.Contains(out, "set by") || !strings.Contains(out, "  kubectl-edit") {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := okapi(t, endpoint, "get", "key:/registry/backups"); err == nil || !strings.Contains(err.Error(), "does not exist, but there are keys below that name: okapi ls key:/registry/backups lists them") {
		t.Errorf("a name that has only keys below it: %v", err)
	}
}
