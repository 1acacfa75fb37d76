package tool

import (
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// timeFlag is the value of a flag for a time, which is empty without the flag. It has the form in which members accept
// the time: see sentTime.
type timeFlag string

// Set implements pflag.Value.
func (f *timeFlag) Set(text string) error {
	sent, err := sentTime(text, time.Now())
	*f = timeFlag(sent)
	return err
}

// String implements pflag.Value.
func (f *timeFlag) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *timeFlag) Type() string { return "string" }

// sentTime parses a time in the zone of now, and returns it in a form that every member accepts. Members have no zone,
// and older ones know fewer forms. A duration stays one, so that the member counts by its own clock.
func sentTime(text string, now time.Time) (string, error) {
	at, err := api.ParseTime(text, now)
	if err != nil {
		return "", err
	}
	if _, err := time.ParseDuration(text); err == nil {
		return text, nil
	}
	if at.Equal(now) {
		return "0s", nil
	}
	return at.Format(time.RFC3339Nano), nil
}

// sentMoment is sentTime for a text that may also be a revision, or "before:" and the number of a change.
func sentMoment(text string, now time.Time) (string, error) {
	if _, err := strconv.ParseUint(strings.TrimPrefix(text, "before:"), 10, 63); err == nil {
		return text, nil
	}
	return sentTime(text, now)
}
