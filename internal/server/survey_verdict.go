package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// A member retires in two steps, because a client may write at the last moment. errSeemsUnused ends the run. The next
// start reads the log, which has each write that this member has acknowledged. If there is none, it gives up the data
// directory, and ends with errIsUnused.
var (
	errSeemsUnused = errors.New("no client has ever written to the cluster of this member, and it belongs with other members")
	errIsUnused    = errors.New("it has no data")
)

// retirement is errSeemsUnused, with the members that claim this one and are not in its flags.
type retirement struct {
	error
	claimants []config.Member
}

// Unwrap returns errSeemsUnused.
func (r *retirement) Unwrap() error { return r.error }

// staleError stops a member because another one has proved a later history. The data directory records it.
type staleError string

// rolledBack begins the text of replica.ErrDirectoryRefused, and that of each staleError with the same cause.
const rolledBack = "another member knows a later data directory of this member"

func stalef(format string, args ...any) error { return staleError(fmt.Sprintf(format, args...)) }

// Error adds how to overrule the proof.
func (e staleError) Error() string {
	return string(e) + ". To go on with this member's data instead, without the writes that it lacks, stop all others, keep theirs, and start it with --force-new-cluster"
}

// Is matches replica.ErrDirectoryRefused by the text, because only that is recorded.
func (e staleError) Is(target error) bool {
	return target == replica.ErrDirectoryRefused && strings.HasPrefix(string(e), rolledBack)
}

// verdictError returns the error with which a verdict ends this member, or nil.
func (m *member) verdictError(s *cluster.Survey, verdict cluster.Verdict, a *cluster.Answer) error {
	switch verdict {
	case cluster.Retire:
		r := &retirement{error: errSeemsUnused}
		for i := range s.Answers {
			if other := &s.Answers[i]; !other.Listed && s.Claims(other) {
				r.claimants = append(r.claimants, config.Member{Name: other.From, PeerURLs: []string{other.Address}})
			}
		}
		return r
	case cluster.RolledBack:
		return stalef("%s: it was lost, replaced or rolled back. Put the latest one back, or replace this member by a new one (okapi member replace). Without "+
			"a majority, start a new cluster with the data of one (okapi snapshot restore), or start %s with --force-new-cluster. Keep both "+
			"directories: %[2]s has the later history, but if this copy has served, it may have writes of its own", rolledBack, a.From)
	case cluster.Forked:
		return stalef("this member and %s have committed different entries, because members have come back from older copies. "+
			"Each may have writes that the other lacks: keep both data directories. To use the data of %[1]s, replace this member (okapi member "+
			"replace), or, if no majority is left, start %[1]s with --force-new-cluster", a.From)
	case cluster.Superseded:
		join := m.adviseJoining(a) + ", with that server in its list. Its log then says how to add it"
		if !m.cfg.ByName() {
			join = "to join that cluster, run okapi member add there, and start this member as the command says, with a new --data-dir"
		}
		return stalef("the cluster of this member was replaced by that of %s, with --force-new-cluster. This member may have writes "+
			"that the new cluster lacks, so keep its data (at least revision %d here, %d there): %s", a.From, s.Own.Revision, a.Revision, join)
	case cluster.Overtaken:
		return stalef("the cluster of %s has gone on without this member, and has a higher revision (%s). This member may have changes "+
			"that it lacks, so keep its data: %s", a.From, a.Data, m.adviseJoining(a))
	case cluster.Claimed:
		why := m.cfg.RenameFlags("--initial-cluster") + " makes them one ensemble"
		if s.Claims(a) {
			why = "its cluster is another one, and has this server as a member"
		}
		return fmt.Errorf("this server has data (%s), and so has %s (%s), but %s. Keep both: %s. To use the data of this server, stop all "+
			"others and do the same on each, then start this one first", s.Own.Data, a.From, a.Data, why, m.adviseJoining(a))
	}
	return nil
}

// adviseJoining says how this member gets the data of another cluster, and keeps its own.
func (m *member) adviseJoining(a *cluster.Answer) string {
	steps := "move " + strings.Join(m.dataFolders(), " and ")
	link := filepath.Join(m.directory.Path, logFolder)
	if log, err := os.Readlink(link); err == nil { // see placeLog
		steps = fmt.Sprintf("remove the link %s, move %s there, then %s", link, log, steps)
	}
	return fmt.Sprintf("to use the data of %s, %s to another place and start this server again", a.From, steps)
}

// warnBehind logs why a member without a leader does not vote for all candidates.
func (m *member) warnBehind(s *cluster.Survey) {
	for i := range s.Answers {
		if a := &s.Answers[i]; s.Own.SharesLog(&a.Report) && a.Commit > m.replica.Status().Last {
			m.log.Warn("another member has committed entries that this one lacks, so only a voter with these can lead: start the other voters. "+
				"If none has them, stop all members and start that one with --force-new-cluster", "member", a.From)
			return
		}
	}
}

// recordStale records in the data directory if the member ends for a later history. A service manager starts it again
// and again, and the member with the proof may be down at one of these starts.
func (m *member) recordStale(err error) error {
	if stale, is := errors.AsType[staleError](err); is {
		return m.directory.MarkStale(string(stale))
	}
	if errors.Is(err, replica.ErrDirectoryRefused) { // by a handshake
		return m.directory.MarkStale(err.Error())
	}
	return nil
}

// refuseStale returns the error that recordStale has recorded.
func refuseStale(d cluster.Directory) error {
	_, reason, err := d.LoadStarts()
	if err != nil || reason == "" {
		return err
	}
	return staleError(reason)
}

// rejoinsIfStale reports whether this member joins its cluster again after an error of refuseStale. It then starts, but
// only to read its list of members: the surveyor admits no link and no client.
func (m *member) rejoinsIfStale(err error) bool {
	return m.cfg.AutoJoin && errors.Is(err, replica.ErrDirectoryRefused)
}
