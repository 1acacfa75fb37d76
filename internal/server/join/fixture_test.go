package join

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

var (
	load        = servertest.Load
	ensemble    = servertest.Ensemble
	freeAddress = porttest.FreeAddress
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
