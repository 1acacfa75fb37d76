package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/api"
	"github.com/okapi-kv/okapi/internal/client"
)

// copier copies items from a source into a cluster.
//
// First it compares them with the existing items and plans edits. Each edit requires that its items are still the same
// as in the comparison. So nothing is lost that others write at the same time.
//
// After an interruption, the same command continues: items that were copied already do not differ any more.
type copier struct {
	session *session
	into    *client.Client
	context string // the name of the context that into comes from, if it is not the cluster of the session
	// reads says how the existing items are read.
	reads readFlags
	// top is the first item. Others should be below it, because finding them elsewhere takes more time.
	top api.Name
	// keep does not change existing items. exact removes items that the source does not have. Then the source must have
	// the order of the names.
	keep, exact bool
	// unfinished is stored at the destination while the copy is made, if it takes several edits. It is nil for copies
	// whose destination does not depend on what is there. resumes says that an earlier run may have stored it.
	unfinished *api.UnfinishedCopy
	resumes    bool
	// onDifference is called for each difference.
	onDifference func(d *api.Difference) error

	existing *targetReader
	last     string // the name of the last item
	// set if the source has parents that are deleted with their last child; then missing parents are created like that,
	// and otherwise persistent
	implicit bool
	// folders is set if the source has keys and the destination has znodes. An empty znode with others below it is then
	// only a folder, which the source does not have.
	folders bool
	plan    copyPlan
	refused int // the number of planned changes that failed
	// revision is that of the first edit that was made, or 0. outside is set if not all items are below top.
	revision int64
	before   uint64 // of that edit: see api.EditResult
	outside  bool
}

// copyPlan has the planned changes.
type copyPlan struct {
	created, changed, removed int
	writes, removals          spool
	skipped                   []api.Skipped // the first listedSkippedMax of them
	skippedCount, refused     int           // refused are those that should have been copied.
}

// listedSkippedMax is how many of the items that are left out are listed.
const listedSkippedMax = 20

func (p *copyPlan) skip(one api.Skipped) {
	if one.Refused {
		p.refused++
	}
	if p.skippedCount++; len(p.skipped) < listedSkippedMax {
		p.skipped = append(p.skipped, one)
	}
}

// incomplete returns an error if items could not be copied that should have been. So a script does not take the result
// for complete. did is the verb in the past tense.
func (p *copyPlan) incomplete(did string) error {
	if p.refused == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be %s", count(p.refused, "item"), did)
}

// total is the number of planned changes.
func (p *copyPlan) total() int { return p.created + p.changed + p.removed }

func (p *copyPlan) close() error { return cmp.Or(p.writes.close(), p.removals.close()) }

// String describes the plan, such as "create 3, change 1 and remove 2".
func (p *copyPlan) String() string {
	var parts []string
	for _, one := range []struct {
		verb string
		n    int
	}{{"create", p.created}, {"change", p.changed}, {"remove", p.removed}} {
		if one.n > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", one.verb, one.n))
		}
	}
	if n := len(parts); n > 1 {
		parts = append(parts[:n-2], parts[n-2]+" and "+parts[n-1])
	}
	return strings.Join(parts, ", ")
}

// compare makes the plan.
func (c *copier) compare(ctx context.Context, from itemSource) error {
	progress := newProgress(c.session.errs, "compared")
	defer progress.end()
	n := 0
	err := from(ctx, func(it *api.Item) error {
		if n++; n == 1 {
			if err := c.begin(it.Name); err != nil {
				return err
			}
		}
		progress.at(n, 0)
		return c.take(ctx, it)
	})
	if err == nil && n == 0 {
		err = errors.New("there is nothing to bring: what it should come from is empty")
	}
	if err == nil && c.exact {
		_, err = c.existing.upTo(ctx, "", c.remove)
	}
	return cmp.Or(err, c.plan.writes.turn(), c.plan.removals.turn())
}

// begin begins with the first item. It plans to create missing parents.
func (c *copier) begin(top api.Name) error {
	c.top, c.existing = top, newTargetReader(c.into, top)
	c.existing.reads = c.reads
	if c.exact {
		c.existing.size = pageItemsMax
	}
	for _, above := range ancestors(top) {
		if err := c.plan.writes.add(&api.EditItem{Name: above, If: api.IfMissing}); err != nil {
			return err
		}
	}
	return nil
}

// take compares an item of the source with the existing one.
func (c *copier) take(ctx context.Context, it *api.Item) error {
	if it.Kind == api.Folder && (!it.Name.Node() || it.Name == c.top) { // The item itself may come next.
		return nil
	}
	c.implicit, c.outside = c.implicit || it.Kind == api.Implicit, c.outside || !isBelow(it.Name, c.top)
	if it.Name == (api.Name{}) { // This is the top item of an import to key:.
		value, err := it.Bytes()
		if len(value) > 0 {
			c.plan.skip(api.Skipped{Name: it.Name, Why: "a key has a name", Refused: true})
		}
		return err
	}
	have, err := c.find(ctx, it.Name)
	if err != nil {
		return err
	}
	why, ends := "", it.Kind == api.Ephemeral || !it.Name.Node() && it.Owner != ""
	switch {
	case it.Kind == api.Implicit, it.Kind == api.Folder, isReserved(it.Name):
		// These are created and deleted with other items.
		return nil
	case it.Denied:
		why = "you may not read it where it comes from"
	case ends && it.Name.Node():
		why = "it ends with its session"
	case ends:
		why = "it ends with its lease"
	case it.Name.Node() && pathProblem(it.Name.Path) != "":
		why = pathProblem(it.Name.Path)
	case hidden(it.ACL):
		why = "its access list has a password that you may not see where it comes from: use --zookeeper-user with a user who may change the list"
	case have != nil && have.Denied:
		why = "you may not read it"
	case have != nil && c.keep:
		return nil
	case have != nil && have.Kind == api.Ephemeral:
		why = "there is an ephemeral znode"
	}
	if why != "" {
		c.plan.skip(api.Skipped{Name: it.Name, Why: why, Refused: !ends})
		return nil
	}
	return c.write(it, have)
}

// write plans the change that makes an existing item equal to the one from the source.
func (c *copier) write(it, have *api.Item) error {
	e := api.EditItem{Name: it.Name, If: api.IfAbsent, Value: it.Value, ACL: it.ACL}
	if it.Name.Node() {
		e.Kind, e.TTLMS = it.Kind, it.TTLMS
	}
	d := api.Difference{Name: it.Name, What: api.Create, Was: have, Is: it}
	if have == nil {
		c.plan.created++
	} else {
		sameValue, sameList := sameValues(it, have), len(e.ACL) == 0 || slices.Equal(e.ACL, have.ACL)
		sameKind := e.Kind == "" || e.Kind == have.Kind && e.TTLMS == have.TTLMS
		if sameValue && sameList && sameKind {
			return nil
		}
		if d.What = api.Set; sameValue && sameKind {
			d.What = api.Access
		}
		if e.If, e.KeepValue = have.Tag, sameValue; sameValue {
			e.Value = api.Value{}
		}
		if sameList {
			e.ACL = nil
		}
		c.plan.changed++
	}
	return cmp.Or(c.onDifference(&d), c.plan.writes.add(&e))
}

// find returns the existing item with this name. With exact, it also plans to remove existing items that the source has
// passed over.
func (c *copier) find(ctx context.Context, name api.Name) (*api.Item, error) {
	if !c.exact {
		return c.existing.find(ctx, name)
	}
	text := plain(name)
	switch {
	case !isBelow(name, c.top):
		return nil, fmt.Errorf("%s is not below %s, which comes first: to remove what is missing, the names have to be as okapi export writes them", shown(name), shown(c.top))
	case text <= c.last:
		return nil, fmt.Errorf("%s comes behind %s: to remove what is missing, the names have to come in order", shown(name), shown(likeName(name, c.last)))
	}
	c.last = text
	return c.existing.upTo(ctx, text, c.remove)
}

// remove plans to remove an item that the source does not have.
func (c *copier) remove(it *api.Item) error {
	switch {
	case it.Kind == api.Implicit, isReserved(it.Name), it.Name.Node() && it.Name == c.top, c.folders && it.Size == 0 && it.Children > 0:
		return nil
	case it.Kind == api.Ephemeral, !it.Name.Node() && it.Owner != "":
		return nil // Its client removes it.
	case it.Denied:
		c.plan.skip(api.Skipped{Name: it.Name, Why: "you may not read it", Refused: true})
		return nil
	}
	c.plan.removed++
	d := api.Difference{Name: it.Name, What: api.Delete, Was: it}
	return cmp.Or(c.onDifference(&d), c.plan.removals.add(&api.EditItem{Name: it.Name, If: it.Tag, Remove: true}))
}

// sameValues reports whether two values are equal. For a key, null and empty are the same.
func sameValues(a, b *api.Item) bool {
	x, err := a.Bytes()
	y, other := b.Bytes()
	return err == nil && other == nil && string(x) == string(y) && (!a.Name.Node() || (x == nil) == (y == nil))
}

// ancestors returns the znodes above another one, except the root.
func ancestors(n api.Name) (all []api.Name) {
	for i := 1; i < len(n.Path); i++ {
		if n.Path[i] == '/' {
			all = append(all, api.Name{Path: n.Path[:i]})
		}
	}
	return all
}
