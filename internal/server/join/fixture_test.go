package join

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

var (
	load        = servertest.Load
	ensemble    = servertest.Ensemble
	freeAddress = servertest.FreeAddress
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
