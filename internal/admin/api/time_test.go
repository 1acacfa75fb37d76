package api

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // for machines without time zones
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 12, 22, 17, 30, 0, 0, time.FixedZone("CET", 3600)) // a Tuesday
	for text, want := range map[string]string{
		"10m": "2026-12-22T17:20:00+01:00", "2h30m": "2026-12-22T15:00:00+01:00", "3d": "2026-12-19T17:30:00+01:00", "1d12h": "2026-12-21T05:30:00+01:00",
		"2026-12-22T15:00:00Z": "2026-12-22T15:00:00Z", "2026-12-22 15:00": "2026-12-22T15:00:00+01:00", "2026-12-22": "2026-12-22T00:00:00+01:00",
		"2026-12-22T15:00:07": "2026-12-22T15:00:07+01:00", "2026-12-22T15:00": "2026-12-22T15:00:00+01:00", "2026-12-22 15:00:07": "2026-12-22T15:00:07+01:00", "0d": "2026-12-22T17:30:00+01:00", "17:30": "2026-12-22T17:30:00+01:00",
		"17:29:59": "2026-12-22T17:29:59+01:00", "17:31": "2026-12-21T17:31:00+01:00",
		"2 hours ago": "2026-12-22T15:30:00+01:00", "an hour ago": "2026-12-22T16:30:00+01:00", "1 hour and 5 minutes ago": "2026-12-22T16:25:00+01:00", "90 seconds": "2026-12-22T17:28:30+01:00", "1.5h": "2026-12-22T16:00:00+01:00",
		"a week ago": "2026-12-15T17:30:00+01:00", "2 weeks ago": "2026-12-08T17:30:00+01:00", "1 month ago": "2026-11-22T17:30:00+01:00", "now": "2026-12-22T17:30:00+01:00",
		"yesterday": "2026-12-21T00:00:00+01:00", "Yesterday 14:00": "2026-12-21T14:00:00+01:00", "yesterday at 14:00": "2026-12-21T14:00:00+01:00", "today": "2026-12-22T00:00:00+01:00", "today  9:30": "2026-12-22T09:30:00+01:00",
		"monday": "2026-12-21T00:00:00+01:00", "monday 9:30": "2026-12-21T09:30:00+01:00", "Wed 17:00": "2026-12-16T17:00:00+01:00", "tuesday": "2026-12-22T00:00:00+01:00", "tuesday 17:00": "2026-12-22T17:00:00+01:00", "tuesday 18:00": "2026-12-15T18:00:00+01:00",
		"9:30": "2026-12-22T09:30:00+01:00", "9:30 pm": "2026-12-21T21:30:00+01:00", "5pm": "2026-12-22T17:00:00+01:00", "2026-12-22 15:00:00 UTC": "2026-12-22T15:00:00Z", "16:00 UTC": "2026-12-22T16:00:00Z",
		"": "", " ": "", "ago": "", "-5m": "", "1d-5m": "", "1dx": "", "d": "", "10": "", "25:00": "", "1.5 days": "", "2 moons ago": "", "a": "", "monday 25:00": "", "noday": "", "yesterday 2 hours ago": "",
	} {
		at, err := ParseTime(text, now)
		if got := at.Format(time.RFC3339); err == nil && got != want || err != nil && want != "" {
			t.Errorf("%q is %s (%v), want %s", text, got, err, want)
		}
		if err != nil && !strings.Contains(err.Error(), `"yesterday 14:00"`) {
			t.Errorf("%q: the error has no examples: %v", text, err)
		}
	}
}

// TestParseTimeAcrossClockChange: days are those of the calendar, and hours those of the clock on that day.
func TestParseTimeAcrossClockChange(t *testing.T) {
	for _, c := range []struct{ zone, now, text, want string }{
		{"Europe/Berlin", "2026-10-26T14:00:00+01:00", "sunday 14:00", "2026-10-25T14:00:00+01:00"}, // Clocks are set back on that Sunday.
		{"Europe/Berlin", "2026-10-26T14:00:00+01:00", "2 days ago", "2026-10-24T14:00:00+02:00"},
		{"Europe/Berlin", "2026-10-26T14:00:00+01:00", "48h", "2026-10-24T15:00:00+02:00"},
		{"Europe/Berlin", "2026-10-25T12:00:00+01:00", "today", "2026-10-25T00:00:00+02:00"},
		{"Europe/Berlin", "2026-10-25T12:00:00+01:00", "14:00", "2026-10-24T14:00:00+02:00"},
		{"Europe/Berlin", "2026-03-29T12:00:00+02:00", "yesterday 14:00", "2026-03-28T14:00:00+01:00"},
		{"Europe/Berlin", "2026-03-29T12:00:00+02:00", "1d", "2026-03-28T12:00:00+01:00"},
		// A time that came twice is the first one while the second has not come yet.
		{"Europe/Berlin", "2026-10-25T02:10:00+01:00", "2:30", "2026-10-25T02:30:00+02:00"},
		{"America/New_York", "2026-11-01T01:10:00-05:00", "1:30", "2026-11-01T01:30:00-04:00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		now, err := time.Parse(time.RFC3339, c.now)
		if err != nil {
			t.Fatal(err)
		}
		if at, err := ParseTime(c.text, now.In(zone)); err != nil || at.Format(time.RFC3339) != c.want {
			t.Errorf("%s, at %s: %q is %s (%v), want %s", c.zone, c.now, c.text, at.Format(time.RFC3339), err, c.want)
		}
	}
}

func TestParseTimeThatCameTwice(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"2:30", "2026-10-25 02:30"} {
		_, err := ParseTime(text, time.Date(2026, 10, 25, 12, 0, 0, 0, zone))
		if want := "2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
