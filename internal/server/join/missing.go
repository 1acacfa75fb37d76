package join

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A founder waits until every other founder has answered that it has no data. A missing one may have the only data. For
// example, two servers of three have lost their disks, and the third one still checks its own.
//
// The wait ends when a majority has answered, and nothing has changed for --initial-cluster-wait. Members of etcd and
// ZooKeeper serve as soon as they have a majority, so scripts start two of three and expect that they serve. If the
// missing one does have data, these cannot mix with those of the new cluster, which has another id.
//
// The wait has no time limit in two cases:
//
//   - With --auto-join. Such members start without an operator, and after a change of their number a majority may be
//     new.
//   - If another member has data of an earlier release. These have the id of the flags, so the clusters could mix.
//
// The operator can end each wait by "okapi bootstrap". It is a command and not a setting: a setting would stay, and
// would apply again if the disks are lost later.

const (
	// missingFile lists the founders that a member waits for. It is in the data directory of that member.
	missingFile = ".okapi.missing"
	// bootstrapFile is the new name of missingFile when the operator ends the wait. The member removes it at once.
	bootstrapFile = ".okapi.bootstrap"
	// BegunText is in the answer of a founder that has ended its wait. The others then need not wait either.
	BegunText = "begun"
)

// ErrDataAppeared says that the data directory was empty and now has data, because its volume was mounted late.
var ErrDataAppeared = errors.New("data have appeared in the data directory")

// dataAppeared reports whether the data directory, which was empty at the start, has files now.
func dataAppeared(d cluster.Directory) bool {
	_, err := cluster.Directory{FS: d.FS, Path: config.CurrentFolder(d.Path)}.Load()
	return !errors.Is(err, cluster.ErrNoIdentity) || etcdfile.IsDirectory(config.DataDirOf(d.Path))
}

// Bootstrap ends the wait of a member for missing founders. It implements cli.Program.Bootstrap.
func Bootstrap(directory string, out io.Writer) error {
	directory = config.FindDataFolder(directory)
	name := filepath.Join(directory, missingFile)
	missing, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("no member waits for others to bootstrap a cluster in %s: start it first; its log says whether it waits, and has this command", directory)
	}
	if err == nil {
		err = os.Rename(name, filepath.Join(directory, bootstrapFile))
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the member bootstraps its cluster without waiting for %s; it serves clients as soon as a majority of the members runs\n",
		strings.TrimSpace(string(missing)))
	return err
}

// hasBegun reports whether the answer comes from a founder of the same cluster that has ended its wait.
func (j *joiner) hasBegun(answer Answer) bool {
	founding := answer.Status == transport.JoinFounding || answer.Status == transport.JoinFoundingAccepted
	return answer.Err == nil && founding && answer.Text == BegunText && answer.derived() == j.founding.ClusterID
}

// missingWait has the missing founders, and the time since which they are the same.
type missingWait struct {
	names string // separated by commas
	since time.Time
}

// waitedEnough reports whether this member has waited for --initial-cluster-wait. The time starts again when the list
// of missing founders changes. It is never enough without a majority.
func (j *joiner) waitedEnough(all []Answer, missing []string, now time.Time) bool {
	if names := strings.Join(missing, ","); names != j.wait.names || j.wait.since.IsZero() {
		j.wait = missingWait{names, now}
	}
	return j.hasTimeLimit(all, missing) && now.Sub(j.wait.since) >= j.cfg.InitialClusterWait
}

// hasTimeLimit reports whether --initial-cluster-wait limits the wait for missing founders.
func (j *joiner) hasTimeLimit(all []Answer, missing []string) bool {
	return !j.cfg.AutoJoin && !j.seesDerivedData(all) && j.hasMajority(missing)
}

// hasMajority reports whether a majority of the voters is there while these founders are missing. Members with other
// restored data do not count.
func (j *joiner) hasMajority(missing []string) bool {
	voters, lacking := 0, 0
	for _, m := range j.founding.Members {
		if m.Role == command.Voter {
			voters++
			if slices.Contains(missing, m.Name) || j.hasDifferentData(m.Name) {
				lacking++
			}
		}
	}
	return 2*lacking < voters
}

// seesDerivedData reports whether another member has data of a cluster with the derived id. A missing member may then
// have later data of the same cluster. A new cluster without it would have the same id, and mix with it.
func (j *joiner) seesDerivedData(all []Answer) bool {
	return slices.ContainsFunc(all, func(answer Answer) bool {
		return answer.Err == nil && answer.Status == transport.JoinUnsure && answer.Cluster == j.founding.ClusterID
	})
}

// endWait lets this member found its cluster without the missing founders.
func (j *joiner) endWait(missing []string) {
	j.ignoresMissing = true
	j.log.Warn(j.cfg.RenameFlags("this member bootstraps a new cluster without those of --initial-cluster that do not answer"),
		"missing", strings.Join(missing, ","), "waited", j.cfg.InitialClusterWait)
}

// explainMissing sets the log line about the wait for missing founders: how it ends, and the command that ends it.
func (j *joiner) explainMissing(next *decision, all []Answer, missing []string) {
	next.missing = missing
	next.waitsFor = j.cfg.RenameFlags("it bootstraps a new cluster as soon as all members of --initial-cluster have started and none of them has data")
	next.details = []any{"reason", next.unanswered.Error()}
	if j.restored {
		next.waitsFor = "it bootstraps a new cluster as soon as all members have started"
	}
	if len(missing) == 0 || j.explainDifferent(next) {
		return
	}
	if j.restored {
		next.waitsFor += ". To begin without the missing ones, run the command"
	} else {
		next.waitsFor += ". A missing one may have the data of this cluster: start it. " +
			"If none of them has data, and you want to begin without them, run the command"
	}
	next.details = append(next.details, "missing", strings.Join(missing, ","), "command", "okapi bootstrap "+telemetry.ShellWord(j.cfg.DataDir))
	switch {
	case !j.hasMajority(missing):
		next.waitsFor += ". The cluster serves clients as soon as a majority has started"
	case j.hasTimeLimit(all, missing):
		next.waitsFor += ". Without the command, this member begins when it has waited for them for as long as waits_for says"
		next.details = append(next.details, "waits_for", j.cfg.InitialClusterWait)
	}
}

// missingFounders names the founders that a member waits for, in a file for okapi bootstrap.
type missingFounders struct {
	names string // as in the file
}

// takeBootstrap reports whether the operator has run okapi bootstrap since the last call.
func (a *missingFounders) takeBootstrap(folder string) bool {
	return os.Remove(filepath.Join(folder, bootstrapFile)) == nil
}

// update writes the names of missing founders to missingFile, for Bootstrap. It also makes the data directory, so that
// it belongs to the user of the server and not to the user of the command.
func (a *missingFounders) update(folder string, missing []string) error {
	names := strings.Join(missing, ",")
	if names == a.names {
		return nil
	}
	a.names = names
	name := filepath.Join(folder, missingFile)
	if names == "" {
		return os.Remove(name)
	}
	if err := vfs.MakeFolder(vfs.OS(), filepath.Clean(folder)); err != nil {
		return fmt.Errorf("make data directory: %w", err)
	}
	return os.WriteFile(name, []byte(names+"\n"), 0o600)
}

// remove removes the files of the wait.
func (a *missingFounders) remove(folder string) {
	for _, name := range []string{missingFile, bootstrapFile} {
		_ = os.Remove(filepath.Join(folder, name)) // There may be none.
	}
}
