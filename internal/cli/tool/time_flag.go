package tool

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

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

// noteRevision says how a bare number in a flag is read, because okapi log shows other numbers.
func noteRevision(cmd *cobra.Command, flag string) {
	f := cmd.Flag(flag)
	if n, err := strconv.ParseUint(f.Value.String(), 10, 63); err == nil && f.Changed {
		change := map[string]string{"from": "--before ", "to": "--to before:"}[flag]
		fmt.Fprintf(cmd.ErrOrStderr(), "--%s %d is read as a revision. For a number from okapi log, write %s%[2]d\n", flag, n, change)
	}
}
