package api

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ParseTime parses a time in the past, as people write it. now gives the time zone. It accepts:
//
//   - how long ago it was, such as 10m, 1d12h or "2 hours ago";
//   - a time of day, such as 17:30 or "5:30 pm", which is the last such time before now;
//   - a day, such as today, yesterday or monday, with or without a time of day; without one, it is the beginning of the
//     day;
//   - a date, such as 2026-12-22 or "2026-12-22 17:30", or a time as in RFC 3339.
//
// A time that ends in " UTC" is in that zone. A local time is refused if it has occurred twice, or TZ is unknown.
func ParseTime(text string, now time.Time) (time.Time, error) {
	words := strings.Join(strings.Fields(text), " ")
	if local, is := strings.CutSuffix(words, " UTC"); is {
		words, now = local, now.UTC()
	}
	if at, err := time.ParseInLocation(time.RFC3339, words, now.Location()); err == nil {
		return at, nil
	}
	if at, ok := parseDate(words, now.Location()); ok {
		return checkLocal(text, at, now)
	}
	words = strings.ToLower(words)
	if at, ok := parseAgo(words, now); ok {
		return at, nil
	}
	if at, ok := parseDay(words, now); ok {
		return checkLocal(text, at, now)
	}
	return time.Time{}, fmt.Errorf(`time %q: want one such as 10m, "2 hours ago", 17:30, "yesterday 14:00", "monday 9:30" or "2026-12-22 17:30"`, text)
}

// checkLocal returns a time that was written without a zone, if it has only one meaning.
func checkLocal(text string, at, now time.Time) (time.Time, error) {
	zone := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if now.Location() == time.Local && time.Local.String() == "UTC" && !slices.Contains([]string{"", "UTC", "UTC0"}, zone) {
		return time.Time{}, fmt.Errorf("time %q: TZ=%s is no known zone: set it to one such as Asia/Shanghai", text, zone)
	}
	first, second := occurrences(at)
	if !first.Equal(second) && !second.After(now) {
		return time.Time{}, fmt.Errorf("time %q is ambiguous, because clocks were set back: write %s or %s",
			text, first.Format(time.RFC3339), second.Format(time.RFC3339))
	}
	return first, nil
}

// occurrences returns when the local clock has shown the time at. Both are equal unless it was set back.
func occurrences(at time.Time) (first, second time.Time) {
	for _, shift := range []time.Duration{time.Hour, time.Hour / 2} {
		switch at.Format(time.DateTime) {
		case at.Add(-shift).Format(time.DateTime):
			return at.Add(-shift), at
		case at.Add(shift).Format(time.DateTime):
			return at, at.Add(shift)
		}
	}
	return at, at
}

func parseDate(text string, zone *time.Location) (at time.Time, ok bool) {
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if at, err := time.ParseInLocation(layout, text, zone); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}

// agoPart is a part of a time span, such as "2 hours" in "2 hours and 5 minutes ago".
var agoPart = regexp.MustCompile(`^([0-9.]+|an?\b) ?([a-zµ]+)(?: and |, | )?`)

// parseAgo parses how long ago it was. Days, weeks, months and years are those of the calendar: one day ago, the clock
// showed the same time as now, even if it was changed to daylight saving time since.
func parseAgo(text string, now time.Time) (at time.Time, ok bool) {
	if text == "now" {
		return now, true
	}
	months, days, span := 0, 0, time.Duration(0)
	for rest := strings.TrimSuffix(text, " ago"); rest != ""; {
		part := agoPart.FindStringSubmatch(rest)
		if part == nil {
			return at, false
		}
		number, unit := part[1], part[2]
		if number[0] == 'a' {
			number = "1"
		}
		if perMonth, perDay := calendarUnit(unit); perMonth+perDay > 0 {
			n, err := strconv.ParseUint(number, 10, 16)
			if err != nil {
				return at, false
			}
			months, days = months+int(n)*perMonth, days+int(n)*perDay
		} else {
			more, err := time.ParseDuration(number + clockUnit(unit))
			if err != nil {
				return at, false
			}
			span += more
		}
		rest = rest[len(part[0]):]
	}
	return now.AddDate(0, -months, -days).Add(-span), text != ""
}

// calendarUnit returns the months or days of a unit, or 0 if it is no unit of the calendar.
func calendarUnit(unit string) (months, days int) {
	switch unit {
	case "d", "day", "days":
		return 0, 1
	case "w", "week", "weeks":
		return 0, 7
	case "month", "months":
		return 1, 0
	case "y", "year", "years":
		return 12, 0
	}
	return 0, 0
}

// clockUnit returns the unit in the form of time.ParseDuration.
func clockUnit(unit string) string {
	switch unit {
	case "sec", "secs", "second", "seconds":
		return "s"
	case "min", "mins", "minute", "minutes":
		return "m"
	case "hr", "hrs", "hour", "hours":
		return "h"
	}
	return unit
}

// parseDay parses a day, a time of day, or both. If that has not come yet, it is the one before.
func parseDay(text string, now time.Time) (at time.Time, ok bool) {
	day, clock, _ := strings.Cut(text, " ")
	ago, every := 0, 0 // in days
	switch weekday, is := parseWeekday(day); {
	case is:
		ago, every = int(7+now.Weekday()-weekday)%7, 7
	case day == "yesterday":
		ago = 1
	case day != "today":
		every, clock = 1, text
	}
	if clock == "" && text != "" {
		clock = "0:00"
	}
	clock = strings.ReplaceAll(strings.TrimPrefix(clock, "at "), " ", "")
	for _, layout := range []string{"15:04", time.TimeOnly, "3:04pm", "3pm"} {
		if when, err := time.Parse(layout, clock); err == nil {
			if at = onDay(now, ago, when); at.After(now) && every > 0 {
				at = onDay(now, ago+every, when)
			}
			return at, true
		}
	}
	return at, false
}

// parseWeekday parses the name of a weekday, such as monday or mon.
func parseWeekday(text string) (day time.Weekday, ok bool) {
	for day = range 7 {
		if name := strings.ToLower(day.String()); text == name || text == name[:3] {
			return day, true
		}
	}
	return 0, false
}

// onDay returns the first occurrence of a time of day on the day that was a number of days ago.
func onDay(now time.Time, ago int, clock time.Time) time.Time {
	year, month, day := now.Date()
	first, _ := occurrences(time.Date(year, month, day-ago, clock.Hour(), clock.Minute(), clock.Second(), 0, now.Location()))
	return first
}
