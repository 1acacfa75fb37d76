package cli

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/replica/backup"
)

// targetFlags choose a moment in the backups that members have made.
type targetFlags struct {
	flags          *pflag.FlagSet
	at             string
	revision, zxid int64
}

func (t *targetFlags) add(flags *pflag.FlagSet) {
	t.flags = flags
	flags.StringVar(&t.at, "at", "", "Take the data of this time, such as \"2026-12-23 14:05\" or 10m for ten minutes ago. The default is the latest "+
		"point in time.")
	flags.Int64Var(&t.revision, "rev", 0, "Take the data as they were at this revision.")
	flags.Int64Var(&t.zxid, "zxid", 0, "Take the data as they were at this zxid, such as 0x20000001a.")
}

// target returns the moment that the flags name.
func (t *targetFlags) target(now time.Time) (backup.Target, error) {
	given := slices.DeleteFunc([]string{"at", "rev", "zxid"}, func(name string) bool { return !t.flags.Changed(name) })
	switch {
	case len(given) > 1:
		return backup.Target{}, errors.New("want one of --at, --rev and --zxid")
	case len(given) == 0, t.at == "now":
		return backup.Target{}, nil
	case given[0] != "at" && t.revision+t.zxid < 1:
		return backup.Target{}, fmt.Errorf("--%s %d: want a number above 0", given[0], t.revision+t.zxid)
	case given[0] != "at":
		return backup.Target{Revision: t.revision, Zxid: t.zxid}, nil
	}
	at, err := api.ParseTime(t.at, now)
	if err == nil && at.After(now.Add(time.Minute)) { // This allows for clocks that differ.
		err = fmt.Errorf("time %q: it has not come yet", t.at)
	}
	if err != nil {
		return backup.Target{}, fmt.Errorf("--at: %w", err)
	}
	return backup.TargetAt(at), nil
}
