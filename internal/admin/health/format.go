package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Size formats a number of bytes with two or three digits, such as 12MiB.
func Size(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	value, unit := float64(bytes), 0
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB"}
	for ; value >= 1000 && unit < len(units)-1; unit++ {
		value /= 1024
	}
	if unit > 0 && value < 10 {
		return fmt.Sprintf("%.1f%s", value, units[unit])
	}
	return fmt.Sprintf("%.0f%s", value, units[unit])
}

// Span formats a duration in its largest one or two units, such as 3d4h.
func Span(d time.Duration) string {
	day := 24 * time.Hour
	switch d = max(d, 0); {
	case d >= 10*day:
		return fmt.Sprintf("%dd", d/day)
	case d >= day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", d/time.Second)
}

// percent formats a part of a whole as a percentage.
func percent(part, whole int64) string {
	return fmt.Sprintf("%.0f%%", 100*float64(part)/float64(whole))
}

// Listed joins words to a list: a, b and c.
func Listed(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// grouped lists which members have which value.
func grouped(by map[string][]string) string {
	var texts []string
	for _, value := range slices.Sorted(maps.Keys(by)) {
		has := "has "
		if len(by[value]) > 1 {
			has = "have "
		}
		shown := value
		if shown == "" {
			shown = "none"
		}
		texts = append(texts, Listed(by[value])+" "+has+shown)
	}
	return strings.Join(texts, ", ")
}
