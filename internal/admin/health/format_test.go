package health

import (
	"testing"
	"time"
)

// TestUnits: sizes have two or three digits, and time spans one or two units.
func TestUnits(t *testing.T) {
	for bytes, want := range map[int64]string{
		-1: "-", 0: "0B", 999: "999B", 1000: "1.0KiB", 10*1024 - 100: "9.9KiB", 10 * 1024: "10KiB", 999 << 10: "999KiB", 1000 << 10: "1.0MiB", 5 << 30: "5.0GiB", 3 << 40: "3.0TiB", 2000 << 50: "2000PiB",
	} {
		if got := Size(bytes); got != want {
			t.Errorf("%d bytes are %s, want %s", bytes, got, want)
		}
	}
	const day = 24 * time.Hour
	for d, want := range map[time.Duration]string{
		-time.Hour: "0s", 0: "0s", time.Minute - 1: "59s", time.Minute: "1m", time.Hour - 1: "59m", time.Hour: "1h0m", day - 1: "23h59m", day: "1d0h", 10*day - 1: "9d23h", 10 * day: "10d", 400 * day: "400d",
	} {
		if got := Span(d); got != want {
			t.Errorf("%v is %s, want %s", d, got, want)
		}
	}
	if got := percent(1, 3); got != "33%" {
		t.Errorf("a third is %s", got)
	}
}
