package transport

import (
	"testing"
	"time"
)

// TestDefaults: the defaults are those in the documentation of Options.
func TestDefaults(t *testing.T) {
	o := Options{SnapshotBytesPerSecond: 1}
	o.setDefaults()
	for name, c := range map[string][2]any{
		"DialTimeout": {o.DialTimeout, 2 * time.Second}, "HandshakeTimeout": {o.HandshakeTimeout, 5 * time.Second}, "PingInterval": {o.PingInterval, time.Second},
		"LinkTimeout": {o.LinkTimeout, 5 * time.Second}, "BackoffMax": {o.BackoffMax, time.Second}, "SnapshotTimeout": {o.SnapshotTimeout, 30 * time.Second},
		"VerdictTimeout": {o.VerdictTimeout, 10 * time.Minute}, "QueueBytes": {o.QueueBytes, 160 << 20}, "SnapshotsMax": {o.SnapshotsMax, 2}, "HandshakesMax": {o.HandshakesMax, 64},
		"SnapshotBytesPerSecond": {o.SnapshotBytesPerSecond, 64 << 10},
	} {
		if c[0] != c[1] {
			t.Errorf("%s is %v, want %v", name, c[0], c[1])
		}
	}
}
