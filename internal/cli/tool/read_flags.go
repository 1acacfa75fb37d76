package tool

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// readFlags are the flags of the commands that read items.
type readFlags struct {
	revision int64
	at       string // in the form of sentTime
	before   uint64 // the number of a change
	stale    bool
}

// readingAt returns the flags for reading a moment.
func readingAt(m api.Moment) readFlags {
	return readFlags{revision: m.Revision, at: m.At, before: m.Before}
}

// add adds the flags.
func (r *readFlags) add(flags *pflag.FlagSet) {
	flags.Var((*timeFlag)(&r.at), "at", "Read the data as of a time, such as 10m for ten minutes ago, or \"yesterday 14:00\".")
	flags.Int64Var(&r.revision, "rev", 0, "Read the data from right after a revision.")
	flags.Uint64Var(&r.before, "before", 0, "Read the data from right before this change; okapi log shows the numbers.")
	r.addStale(flags)
}

// staleFlag is the name of the flag that reads without a leader.
const staleFlag = "stale"

// addStale adds the flag --stale alone, for commands that do not read a moment.
func (r *readFlags) addStale(flags *pflag.FlagSet) {
	flags.BoolVar(&r.stale, staleFlag, false, "Read from the member without asking the leader. The result may lack the latest changes.")
}

// suggestStale adds the flag --stale to the error of a command that has found no leader, if the command has this flag.
func suggestStale(err error, flags *pflag.FlagSet) error {
	if f := flags.Lookup(staleFlag); f == nil || f.Changed || codeOf(err) != "timeout" {
		return err
	}
	return fmt.Errorf("%w, or read what a member has with --stale", err)
}

// query returns the parameters of a request about an item. more are further names and values in turn.
func (r *readFlags) query(name api.Name, more ...string) url.Values {
	q := r.owners(nil)
	q.Set("name", name.String())
	if r.at != "" {
		q.Set("at", r.at)
	}
	if r.revision != 0 {
		q.Set("rev", strconv.FormatInt(r.revision, 10))
	}
	if r.before != 0 {
		q.Set("before", strconv.FormatUint(r.before, 10))
	}
	for i := 0; i < len(more); i += 2 {
		if more[i+1] != "" {
			q.Set(more[i], more[i+1])
		}
	}
	return q
}

// owners returns the parameters of a request about sessions, leases or locks. id selects one, or is empty.
func (r *readFlags) owners(id []string) url.Values {
	q := url.Values{}
	if len(id) > 0 {
		q["id"] = id
	}
	if r.stale {
		q.Set("stale", "true")
	}
	return q
}

// ownersAt returns the parameters of a request about locks or services. args has the name to look at, or is empty.
func (r *readFlags) ownersAt(c *cobra.Command, args []string) (url.Values, error) {
	q := r.owners(nil)
	if len(args) > 0 {
		name, err := oneName(c, args, "")
		if err != nil {
			return nil, err
		}
		q.Set("name", name.String())
	}
	return q, nil
}

// number formats a number for query. It is empty for 0.
func number(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}
