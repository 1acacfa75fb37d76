package tool

import (
	"testing"
	"time"
)

// TestSentTimeKeepsFractions: a time that is cut to whole seconds would lie before changes that the user has seen.
func TestSentTimeKeepsFractions(t *testing.T) {
	const exact = "2026-12-24T22:14:53.976Z"
	if sent, err := sentTime(exact, time.Date(2026, 12, 25, 0, 0, 0, 0, time.UTC)); sent != exact || err != nil {
		t.Errorf("%s is sent as %s, %v", exact, sent, err)
	}
}
