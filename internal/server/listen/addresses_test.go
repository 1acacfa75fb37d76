package listen

import (
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
)

func TestSchemesThatAdmitAnyone(t *testing.T) {
	for schemes, want := range map[string]bool{"": false, "sasl": true, "sasl x509": true, "digest": false, "sasl ip": false} {
		cfg := config.Config{ListenZooKeeper: []string{"0.0.0.0:2181"}, ZooKeeperRequiredSchemes: strings.Fields(schemes)}
		if got := ServedPorts(&cfg)[0].Identified; got != want {
			t.Errorf("%q: identified is %v, want %v", schemes, got, want)
		}
	}
}
