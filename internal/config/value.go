package config

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// value is one field of a Config, which can be parsed from text and written as text. parse accepts what String returns
// and sets the same value, unless the value is a secret.
type value interface {
	// parse sets the field. Its error says what form the text should have, and does not repeat the text.
	parse(text string) error
	// kind returns the name of this form.
	kind() string
	String() string
}

type text struct{ to *string }

func (v text) parse(s string) error { *v.to = s; return nil }
func (v text) kind() string         { return "text" }
func (v text) String() string       { return *v.to }

// level is the lowest level of the log. It accepts capitals, and the additional levels of other servers.
type level struct{ to *string }

func (v level) parse(s string) error {
	s = strings.ToLower(s)
	*v.to = cmp.Or(map[string]string{"": "info", "warning": "warn", "dpanic": "error", "panic": "error", "fatal": "error"}[s], s)
	return nil
}

func (v level) kind() string   { return "text" }
func (v level) String() string { return *v.to }

// secret is a text that is never shown.
type secret struct{ to *string }

func (v secret) parse(s string) error { *v.to = s; return nil }
func (v secret) kind() string         { return "text" }

// String hides the value. A secret is the only value that cannot be read back.
func (v secret) String() string {
	if *v.to == "" {
		return ""
	}
	return "(hidden)"
}

// toggle is on or off. By its kind, the command line knows that the flag needs no value.
type toggle struct{ to *bool }

func (v toggle) parse(s string) error {
	switch strings.ToLower(s) {
	case "yes", "on":
		s = "true"
	case "no", "off":
		s = "false"
	}
	on, err := strconv.ParseBool(s)
	if err != nil {
		return fmt.Errorf("want true or false")
	}
	*v.to = on
	return nil
}

func (v toggle) kind() string   { return KindToggle }
func (v toggle) String() string { return strconv.FormatBool(*v.to) }

type number struct {
	to   *int64
	unit string
}

func (v number) parse(s string) error {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return fmt.Errorf("want a whole number of %s", v.unit)
	}
	*v.to = n
	return nil
}

func (v number) kind() string   { return v.unit }
func (v number) String() string { return strconv.FormatInt(*v.to, 10) }

// size is a number of bytes, with an optional unit.
type size struct{ to *int64 }

// sizeUnits are the units of sizes. The first three are used for writing, the largest first. Units without i are powers
// of ten, as for disks. A single letter is not allowed, because it means 1024 in Java and 1000 in Kubernetes.
var sizeUnits = []struct {
	name  string
	bytes int64
}{
	{"GiB", 1 << 30},
	{"MiB", 1 << 20},
	{"KiB", 1 << 10},
	{"Gi", 1 << 30},
	{"Mi", 1 << 20},
	{"Ki", 1 << 10},
	{"GB", 1e9},
	{"MB", 1e6},
	{"KB", 1e3},
	{"kB", 1e3},
	{"B", 1},
}

func (v size) parse(s string) error {
	digits, unit := s, int64(1)
	for _, u := range sizeUnits {
		if rest, ok := strings.CutSuffix(s, u.name); ok {
			digits, unit = strings.TrimSpace(rest), u.bytes
			break
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n > math.MaxInt64/unit || n < math.MinInt64/unit {
		return fmt.Errorf("want a number of bytes, such as 1048576, 512KiB, 64MiB, 2GiB or 2GB")
	}
	*v.to = n * unit
	return nil
}

func (v size) kind() string { return "bytes" }

func (v size) String() string {
	for _, u := range sizeUnits[:3] {
		if n := *v.to; n > 0 && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(*v.to, 10)
}

type duration struct{ to *time.Duration }

func (v duration) parse(s string) error {
	d, err := ParseDuration(s)
	if err != nil {
		return fmt.Errorf("want a duration, such as 90s, 10m or 1h30m")
	}
	*v.to = d
	return nil
}

func (v duration) kind() string   { return "duration" }
func (v duration) String() string { return v.to.String() }

// list is a comma-separated list without duplicates. what is the name of its elements.
type list struct {
	to   *[]string
	what string
}

func (v list) parse(s string) error {
	*v.to = nil
	for _, part := range split(s) {
		if !slices.Contains(*v.to, part) {
			*v.to = append(*v.to, part)
		}
	}
	return nil
}

func (v list) kind() string   { return v.what }
func (v list) String() string { return strings.Join(*v.to, ",") }

// split splits a list at commas and trims blanks. It ignores empty elements, because lists are often made by templates.
func split(s string) (parts []string) {
	for part := range strings.SplitSeq(s, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// members is etcd's form of a cluster: name=URL, separated by commas. The name may be empty for a member that has not
// started. "etcdctl member add" prints such members for a joiner.
type members struct{ to *[]Member }

func (v members) parse(s string) error {
	var out []Member
	index := map[string]int{}
	for _, part := range split(s) {
		name, url, ok := strings.Cut(part, "=")
		if !ok || url == "" {
			return errMembers
		}
		i, known := index[name]
		if !known {
			i = len(out)
			index[name] = i
			out = append(out, Member{Name: name})
		}
		out[i].PeerURLs = append(out[i].PeerURLs, url)
	}
	*v.to = out
	return nil
}

var errMembers = fmt.Errorf("want name=URL separated by commas, such as n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380")

func (v members) kind() string { return "members" }

func (v members) String() string {
	var parts []string
	for _, m := range *v.to {
		for _, url := range m.PeerURLs {
			parts = append(parts, m.Name+"="+url)
		}
	}
	return strings.Join(parts, ",")
}

// Bytes writes a number of bytes in the form of a setting, such as 2GiB.
func Bytes(n int64) string { return size{&n}.String() }

// ParseBytes reads a number of bytes in the form of a setting.
func ParseBytes(text string) (n int64, err error) {
	err = size{&n}.parse(text)
	return n, err
}

// daysOrWeeks matches the parts of a duration that time.ParseDuration does not know.
var daysOrWeeks = regexp.MustCompile(`[0-9.]+[dw]`)

// ParseDuration is time.ParseDuration with two more units: d is 24 hours, and w is 7 days.
func ParseDuration(text string) (time.Duration, error) {
	return time.ParseDuration(daysOrWeeks.ReplaceAllStringFunc(text, func(part string) string {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		if strings.HasSuffix(part, "w") {
			n *= 7
		}
		return strconv.FormatFloat(24*n, 'f', -1, 64) + "h"
	}))
}
