package cli

import (
	"os"
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The heap is small and mostly garbage, so the default collects all the time.
	os.Exit(m.Run())
}
