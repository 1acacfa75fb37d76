package snapshot_test

import (
	"runtime/debug"
	"testing"
)

// TestMain makes garbage collections rare. The tests allocate much and keep little, so collections would take much of
// their time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
