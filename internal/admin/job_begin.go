package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// planFormat is the name of a plan: its two moments, the number of its changes, and their checksum. The member stores
// nothing. Any member computes the same plan from these moments again. An earlier release leaves out the checksum.
const planFormat = "%d.%d.%d.%x"

func (e *jobRun) planName(total int) string {
	name := fmt.Sprintf(planFormat, cmp.Or(e.job.SeenSeq, e.job.BeginSeq), e.job.SourceSeq, total, e.checksum)
	if e.historyID != "" { // An earlier release ignores it.
		name += "-" + e.historyID
	}
	return name
}

// addToChecksum adds the changes that a dry run has listed.
func (e *jobRun) addToChecksum(changes []job.Change) {
	for _, c := range changes {
		e.checksum += crc32.ChecksumIEEE(fmt.Append(nil, c.Was == nil, c.Is == nil, c.Name))
	}
}

// readPlan takes the moments of the job from its plan, if it has one.
func (e *jobRun) readPlan(asked *api.Job) error {
	if asked.Plan == "" {
		return nil
	}
	if _, id, has := strings.Cut(asked.Plan, "-"); has && id != e.historyID {
		return errors.New("nothing was changed: the plan is from another cluster, or from before a restore: give the same command again")
	}
	e.moment = moment{}
	if n, _ := fmt.Sscanf(asked.Plan, planFormat, &e.asOf.seq, &e.moment.seq, &e.total, &e.confirmed); n < 3 || e.asOf.seq == 0 || e.moment.seq == 0 {
		return fmt.Errorf("plan %q: want that of a dry run", telemetry.Short(asked.Plan))
	}
	return nil
}

// begin prepares the job. Its moments may be so old that only the disk has them.
func (e *jobRun) begin(ctx context.Context, asked *api.Job) (refused *problemError) {
	onDisk := []*moment{&e.moment, &e.asOf}
	if e.job.Kind != job.Restore && asked.Plan == "" {
		onDisk = onDisk[1:]
	}
	code, unread := e.atMoments(ctx, reach{caller: &e.caller, subtree: e.job.Subtree}, func() (code state.Code) {
		e.release()
		e.release = func() {}
		e.data.Read(func(v state.View) { code, refused = e.beginIn(v, asked) })
		return code
	}, onDisk...)
	if e.job.Kind == job.Restore {
		e.query.moment = e.moment // for errors
	}
	return cmp.Or(unread, e.refused(code, &e.query, &e.caller), refused)
}

// beginIn finds the two states of the job, pins them, and checks whether the job is possible.
func (e *jobRun) beginIn(v state.View, asked *api.Job) (state.Code, *problemError) {
	now := state.Browse(v, &e.caller)
	source, code := e.findSource(now, asked)
	planned := e.asOf
	if code == state.Compacted && asked.Plan != "" && e.job.Kind == job.Remove && isOlder(now, e.job.Subtree, e.asOf.seq) {
		// A nearly full tree forgets the moment of the plan at once. The present has nothing that the plan lacks.
		source, code, planned = now, state.OK, moment{}
	}
	if code != state.OK {
		return code, nil
	}
	if source.Seq() == 0 {
		return e.refuseEmpty()
	}
	if asOf := e.asOf.seq; asOf > now.Seq() || e.job.Kind == job.Restore && asOf > 0 && asOf < source.Seq() {
		text := fmt.Sprintf("as_of %d: want a change that has been made, and that is not before the moment to restore", asOf)
		return state.OK, &problemError{http.StatusBadRequest, Problem{Code: api.CodeBadRequest, Error: text}}
	}
	begin, code := planned.browse(now, e.job.Subtree.Node)
	if code != state.OK {
		return code, nil
	}
	if begin.Seq() < e.asOf.seq || source.Seq() < e.moment.seq && asked.Plan != "" { // The disk has a gap there.
		return state.Compacted, nil
	}
	e.job.BeginSeq, e.job.SourceSeq, e.revision = begin.Seq(), source.Seq(), v.Revision()
	e.pin(now.Seq())
	if e.job.Kind == job.Restore {
		coverParents(&e.undo, now)
	}
	if len(asked.Undo) == 0 {
		code = findAny(e.job.Subtree, now, begin, source)
	}
	if code != state.OK || e.job.To == "" {
		return code, nil
	}
	return code, cmp.Or(e.target(v, asked), e.prepareUnfinished(now, asked))
}

// findSource returns the state that the job restores, copies or moves.
func (e *jobRun) findSource(now state.Browser, asked *api.Job) (source state.Browser, code state.Code) {
	switch {
	case now.IsIncomplete(e.job.Subtree.Node):
		return now, state.Incomplete
	case e.moment.before == now.Seq()+1: // This is how a job continues that had changed nothing.
		source = now
	default:
		source, code = e.moment.browse(now, e.job.Subtree.Node)
		if (code == state.Compacted || e.moment.before == 1) && asked.Plan == "" && continues(now, asked) {
			source, code = now, state.OK
		}
	}
	return source, code
}

// refuseEmpty refuses a job whose source is the state before the first change. For programs, that is a moment which the
// history lacks.
func (e *jobRun) refuseEmpty() (state.Code, *problemError) {
	if e.job.Kind != job.Restore {
		return state.Compacted, nil
	}
	status, p := unreadable(state.Compacted, e.query.name)
	p.Error = "the cluster was empty then, so a restore could only remove data: choose a later moment, or use okapi rm"
	return state.OK, &problemError{status, p}
}

// pin keeps those states of the job that are in memory, and gives it those from the disk.
func (e *jobRun) pin(oldest uint64) {
	fromDisk := func(m moment, seq uint64) func(state.Browser) state.Browser {
		if m.past == nil {
			oldest = min(oldest, seq)
			return nil
		}
		return func(now state.Browser) state.Browser { return m.of(now).At(seq) }
	}
	e.job.Begin, e.job.Source = fromDisk(e.asOf, e.job.BeginSeq), fromDisk(e.moment, e.job.SourceSeq)
	e.release = e.data.PinView(oldest, nil)
}

// isOlder reports whether no item of a subtree was changed after a change.
func isOlder(now state.Browser, e state.Subtree, seq uint64) bool {
	is := true
	code := now.Differences(e, 0, func(d *state.Difference) bool {
		is = d.Is.Seq <= seq
		return is
	})
	return is && code == state.OK
}

// findAny returns KeyNotFound if a subtree is empty in all these states.
func findAny(e state.Subtree, states ...state.Browser) state.Code {
	found := false
	for _, b := range states {
		code := b.Differences(e, 0, func(*state.Difference) bool {
			found = true
			return false
		})
		if found || code != state.OK {
			return code
		}
	}
	return state.KeyNotFound
}

// target checks the destination of a copy or move. It must be empty, except when an earlier job continues.
func (e *jobRun) target(v state.View, asked *api.Job) *problemError {
	now := state.Browse(v, &e.caller)
	there := state.Subtree{Name: e.job.To, Node: e.job.Subtree.Node, Deep: true}
	code := findAny(there, now)
	parent := e.job.To[:strings.LastIndexByte(e.job.To, '/')+1]
	settings, _ := v.Settings()
	switch tree := settings.TreePrefix; {
	case !there.Node && tree != "" && strings.HasPrefix(there.Name, tree):
		return &problemError{http.StatusBadRequest, Problem{
			Code:  api.CodeBadRequest,
			Error: fmt.Sprintf("%v is that of a znode: give the path instead", asked.To),
		}}
	case code != state.OK && code != state.KeyNotFound:
		status, p := unreadable(code, asked.To)
		return &problemError{status, p}
	case code == state.OK && asked.Moment == api.Moment{}:
		return &problemError{http.StatusConflict, Problem{
			Code:  "node-exists",
			Name:  &asked.To,
			Error: fmt.Sprintf("%v exists already: name a place that is free", asked.To),
		}}
	case there.Node && parent != "/":
		parent = strings.TrimSuffix(parent, "/")
		if _, code := now.Item(parent, true); code != state.OK {
			status, p := unreadable(code, api.Name{Path: parent})
			return &problemError{status, p}
		}
	}
	return nil
}
