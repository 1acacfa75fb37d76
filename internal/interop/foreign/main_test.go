package foreign

import (
	"os"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

func TestMain(m *testing.M) {
	effort.Parallel(16)
	servertest.TempDirInMemory()
	os.Exit(m.Run())
}
