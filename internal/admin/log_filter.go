package admin

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// changeFilter selects changes of the log. The zero value selects all.
type changeFilter struct {
	// since and until are the first and the last second, since the epoch; 0 for no limit.
	since, until int64
	// by is the author, as the log shows it, or a part of that: a name or an address.
	by string
	// revision is the last revision; 0 for no limit.
	revision int64
	// selection has the conditions that the state checks by itself.
	selection state.ChangeSelection
}

// readChangeFilter reads the parameters since, until and by, and those of readSelection.
func readChangeFilter(values url.Values, q *query) (f changeFilter, err error) {
	if f.selection, err = readSelection(values, q); err != nil {
		return f, err
	}
	f.by = values.Get("by")
	for _, one := range []struct {
		name string
		into *int64
	}{{"since", &f.since}, {"until", &f.until}} {
		m, err := momentOf(api.Moment{At: values.Get(one.name)}, time.Now())
		if err != nil {
			return f, fmt.Errorf("%s: %w", one.name, err)
		}
		*one.into = m.at / 1000
	}
	if f.until > 0 {
		f.selection.UntilMS = f.until*1000 + 999
	}
	return f, nil
}

// readSelection reads the parameters that a log and a watch share: what, ephemeral, and the depth of the query.
func readSelection(values url.Values, q *query) (s state.ChangeSelection, err error) {
	if q.subtree.Deep {
		s.Depth = q.scope.Depth
	}
	ephemeral := values.Get("ephemeral")
	if !slices.Contains([]string{"", "true", "false"}, ephemeral) {
		return s, fmt.Errorf("ephemeral %q: want true or false", ephemeral)
	}
	if s.SkipEphemeral = ephemeral == "false"; values.Get("what") == "" {
		return s, nil
	}
	kinds := map[string]state.ChangeKind{api.Create: state.Created, api.Set: state.Written, api.Delete: state.Removed, api.Access: state.AccessChanged}
	for what := range strings.SplitSeq(values.Get("what"), ",") {
		kind, known := kinds[what]
		if !known {
			return s, fmt.Errorf("what %q: want create, set, delete or access", what)
		}
		s.Kinds |= 1 << kind
	}
	return s, nil
}

// has reports whether a change has the time, revision and author that are wanted. One without a time counts as old.
func (f *changeFilter) has(c *state.ItemChange) bool {
	second := api.Stamp(c.ChangedMS).Unix()
	return (f.since == 0 || second >= f.since) && (f.until == 0 || second <= f.until) && (f.revision == 0 || c.Revision <= f.revision) &&
		(f.by == "" || isBy(wireAuthor(c.By), f.by))
}

// parentLimit limits how many changes are listed for the children of one parent. So a place that changes all the time
// does not hide the others. The zero value has no limit.
type parentLimit struct {
	most   uint64
	listed map[string]uint64
}

// parentsMax is how many parents a parentLimit counts. The changes of further ones are all listed.
const parentsMax = 10_000

// take counts a change of an item. It reports whether the change is within the limit.
func (p *parentLimit) take(name string) bool {
	if p.most == 0 {
		return true
	}
	if p.listed == nil {
		p.listed = map[string]uint64{}
	}
	parent := name[:strings.LastIndexByte(name, '/')+1]
	n, known := p.listed[parent]
	if n < p.most && (known || len(p.listed) < parentsMax) {
		p.listed[parent] = n + 1
	}
	return n < p.most
}

// isBy reports whether an author, such as "ann from 10.0.0.7", is the one that is looked for.
func isBy(author, wanted string) bool {
	names, address, _ := strings.Cut(author, " from ")
	return slices.Contains([]string{author, names, address}, wanted) || slices.Contains(strings.Split(names, ", "), wanted)
}
