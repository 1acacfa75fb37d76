package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/job"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// unfinished is the item with the api.UnfinishedCopy of a job. The zero value is for jobs that have none.
type unfinished struct {
	item command.EditItem
	// created says that the cluster has the item.
	created bool
	// isOwn says that no earlier run has made it.
	isOwn bool
}

// prepareUnfinished makes the item for a copy or move. A caller that could not create or remove it gets none. It
// returns an error if the source is an unfinished copy itself: two copies would share the item.
func (e *jobRun) prepareUnfinished(b state.Browser, asked *api.Job) *problemError {
	if e.job.Kind != job.Copy && e.job.Kind != job.Move || !e.job.Subtree.Deep {
		return nil
	}
	node, source := e.job.Subtree.Node, api.UnfinishedCopyName(asked.Name)
	if _, code := b.Item(source.Path+source.Key, node); code == state.OK {
		return &problemError{http.StatusConflict, Problem{
			Code:  "unfinished-copy",
			Name:  &source,
			Error: fmt.Sprintf("%v is an unfinished copy: give the command that makes it again, or remove %v to take it as it is", asked.Name, source),
		}}
	}
	name := api.UnfinishedCopyName(asked.To)
	value := api.UnfinishedCopy{From: asked.Name, To: asked.To, Before: e.job.SourceSeq + 1, HistoryID: e.historyID}.Value()
	item := command.EditItem{Node: node, Name: name.Path + name.Key, If: command.IfMissing, Data: value}
	tried := item
	if node { // The destination will have the access list of the source.
		tried.Name = source.Path
	}
	removed := command.EditItem{Node: node, Name: tried.Name, Remove: true}
	if b.Preview(&tried).Code == state.OK && b.Preview(&removed).Code == state.OK {
		e.unfinished.item, e.unfinished.isOwn = item, !b.Preview(&item).Exists
	}
	return nil
}

// continues reports whether the destination of a request has an unfinished copy that the request continues. If the
// history of that copy is gone, it continues with the present state of the source.
func continues(b state.Browser, asked *api.Job) bool {
	name := api.UnfinishedCopyName(asked.To)
	it, code := b.Item(name.Path+name.Key, name.Node())
	return asked.To != api.Name{} && code == state.OK && isMarkerOf(it.Data, asked)
}

func isMarkerOf(value []byte, asked *api.Job) bool {
	var earlier api.UnfinishedCopy
	return json.Unmarshal(value, &earlier) == nil && earlier.Is(asked.Name, asked.To)
}

// addUnfinished adds the item to the first Edit of a copy, unless this Edit makes the whole copy.
func (e *jobRun) addUnfinished(p *job.Plan, c *command.Edit) {
	if e.job.Kind == job.Move && e.total <= 2 && p.Steps == 0 && c.Items[0].Kind == command.NodeContainer {
		e.unfinished = unfinished{} // It would be the only child, and a ZooKeeper would end the container with it.
	}
	if u := &e.unfinished; u.item.Name != "" && !u.created && !c.Items[0].IsRaise() && (len(c.Items) < e.total || p.HasMore()) {
		c.Items = append(c.Items, u.item)
	}
}

// removeUnfinished removes the item after the last step, if there is one.
func (e *jobRun) removeUnfinished(ctx context.Context) *problemError {
	u, found := &e.unfinished, false
	if u.item.Name == "" {
		return nil
	}
	e.data.Read(func(v state.View) {
		_, code := state.Browse(v, &e.caller).Item(u.item.Name, u.item.Node)
		found = code == state.OK
	})
	if !found {
		return nil
	}
	c := &command.Edit{Items: []command.EditItem{{Node: u.item.Node, Name: u.item.Name, Remove: true}}}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout) // as in proposeStep
	defer cancel()
	since, release := e.pinChange()
	defer release()
	_, refused := e.carryOut(ctx, e.caller, c)
	if u.isOwn {
		e.untold = e.undo.OfMarker(e.changesOf(&e.caller, c, since, &e.undo))
	}
	return refused
}
