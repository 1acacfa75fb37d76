package server

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/server/pods"
)

// The other pods have the same peer URLs as this one, with their own names.
func TestPodMember(t *testing.T) {
	cfg := config.Config{Name: "okapi-1", StatefulSet: "okapi", InitialAdvertisePeerURLs: []string{"https://okapi-1.okapi-headless.okapi-1.svc:2380"}}
	if one := pods.Member(&cfg, 10); one.Name != "okapi-10" || one.PeerURLs[0] != "https://okapi-10.okapi-headless.okapi-1.svc:2380" {
		t.Errorf("%v", one)
	}
}
