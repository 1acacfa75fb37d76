package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// EditItemsMax is how many items one Edit may have. Applying that many takes 3 to 6 ms, and other writers wait for that
// time.
const EditItemsMax = 2000

// edit changes items to the states in a request.
func (d handlers) edit(w http.ResponseWriter, r *http.Request, caller command.Caller) {
	var e api.Edit
	if !decodeUpTo(w, r, d.editBytesMax, &e) {
		return
	}
	c, err := editCommand(&e)
	if err != nil {
		answerBadRequest(w, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	since, release := d.acknowledgedChange(ctx)
	defer release()
	revision, refusal := d.carryOut(ctx, caller, c)
	if refusal != nil {
		answer(w, refusal.status, refusal.problem)
		return
	}
	done := api.EditResult{Revision: revision, Changes: d.changesOf(&caller, c, since, e.Continues)}
	if len(done.Changes) > 0 {
		done.Before = done.Changes[0].First
	}
	answer(w, http.StatusOK, done)
}

// carryOut proposes an Edit, if all members support edits. It returns the revision after it.
func (d handlers) carryOut(ctx context.Context, caller command.Caller, c *command.Edit) (revision int64, _ *problemError) {
	if old := oldMembers(ctx, d.data, command.LevelEdits); old != nil {
		return 0, old
	}
	if i := slices.IndexFunc(c.Items, func(it command.EditItem) bool { return it.Counter != 0 }); i >= 0 && !supportsLevel(d.data, command.LevelCounters) {
		return 0, refusedEdit(state.Result{
			Code:   state.BadArguments,
			Detail: fmt.Sprintf("%d sequence counters need feature level %d: upgrade all members", i, command.LevelCounters),
		}, c)
	}
	result, err := d.proposeEdit(ctx, caller, c)
	switch {
	case err != nil:
		return 0, editWithoutResult(err)
	case result.Code != state.OK:
		return 0, refusedEdit(result, c)
	}
	return result.Revision, nil
}

// levelTimeout is how long a request waits for a feature level. In a new cluster, members agree on it within the first
// second.
const levelTimeout = 3 * time.Second

// oldMembers returns an error if not all members support a feature level.
func oldMembers(ctx context.Context, data Data, level uint64) *problemError {
	if supportsLevel(data, level) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	poll := time.NewTicker(levelTimeout / 60)
	defer poll.Stop()
	for !supportsLevel(data, level) {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return &problemError{http.StatusConflict, Problem{
				Code: "old-members",
				Error: fmt.Sprintf("this needs feature level %d, and it is not known yet whether all members support it: "+
					"start the members that are down, and upgrade the old ones", level),
			}}
		}
	}
	return nil
}

// proposeEdit proposes an Edit, unless it would end a container during an upgrade.
func (d handlers) proposeEdit(ctx context.Context, caller command.Caller, c *command.Edit) (state.Result, error) {
	i := -1
	d.data.Read(func(v state.View) {
		if i = v.UnheldContainer(c); i >= 0 && state.Browse(v, &caller).Preview(&c.Items[i]).Code != state.OK {
			i = -1 // The caller gets that refusal, and learns nothing else.
		}
	})
	if i >= 0 {
		return state.Result{Code: state.BadArguments, Detail: fmt.Sprintf("%d it would end as an empty container: upgrade all members", i)}, nil
	}
	return d.data.Propose(ctx, caller, c)
}

// supportsLevel reports whether all members support a feature level.
func supportsLevel(data Data, level uint64) (all bool) {
	data.Read(func(v state.View) { all = v.Level() >= level })
	return all
}

// editCommand converts an Edit to a command.
func editCommand(e *api.Edit) (*command.Edit, error) {
	c := &command.Edit{Items: make([]command.EditItem, 0, len(e.Items))}
	switch {
	case len(e.Items) == 0:
		return nil, errors.New("the request has no items")
	case e.Continues != nil && len(e.Continues.Names) > undoNamesMax:
		return nil, fmt.Errorf("continues may have %d names", undoNamesMax)
	case len(e.Items) > EditItemsMax:
		return nil, fmt.Errorf("the request has %d items, and may have %d: do it in several", len(e.Items), EditItemsMax)
	case e.Parents == api.Persistent:
		c.Parents = command.NodePersistent
	case e.Parents == api.Implicit:
		c.Parents = command.NodeImplicit
	case e.Parents != "":
		return nil, fmt.Errorf("parents %q: want persistent or implicit", telemetry.Short(e.Parents))
	}
	written := make(map[api.Name]bool, len(e.Items))
	for i := range e.Items {
		it, err := editItem(&e.Items[i])
		if err == nil && !it.Remove && !it.IsRaise() {
			if written[e.Items[i].Name] { // Otherwise other clients could read a state between the two.
				err = errors.New("the request names it twice")
			}
			written[e.Items[i].Name] = true
		}
		if err != nil {
			return nil, fmt.Errorf("%v: %w", e.Items[i].Name, err)
		}
		c.Items = append(c.Items, it)
	}
	return c, nil
}

func editItem(it *api.EditItem) (out command.EditItem, err error) {
	out = command.EditItem{
		Node:      it.Name.Node(),
		Name:      it.Name.Path + it.Name.Key,
		Remove:    it.Remove,
		KeepData:  it.KeepValue,
		TTL:       it.TTLMS,
		DropLease: it.DropLease,
		Counter:   it.Sequence,
	}
	if it.Sequence < 0 || it.Sequence > 0 && !out.Node || out.IsRaise() && (it.Value != api.Value{} || it.If+it.Kind != "" || len(it.ACL) > 0) {
		return out, errors.New("sequence: want a positive number, in an item of its own for a znode")
	}
	if out.Data, err = it.Value.Bytes(); err != nil {
		return out, errors.New("value_base64 is no Base64")
	}
	if it.KeepValue && len(out.Data) > 0 {
		return out, errors.New("keep_value and a new value exclude each other: give one")
	}
	if err := readCondition(it.If, &out); err != nil {
		return out, err
	}
	if !out.Node {
		if it.Kind != "" && it.Kind != api.Key || it.TTLMS != 0 || len(it.ACL) > 0 {
			return out, errors.New("a key has no kind, TTL or ACL")
		}
		return out, nil
	}
	kind, known := map[string]command.NodeKind{
		"": command.NodeKeep, api.Persistent: command.NodePersistent, api.Container: command.NodeContainer, api.TTL: command.NodeTTL,
	}[it.Kind]
	if !known {
		return out, fmt.Errorf("kind %q: want persistent, container or ttl", telemetry.Short(it.Kind))
	}
	out.Kind = kind
	for _, a := range it.ACL {
		perms, err := readLetters(a.Perms)
		if err != nil {
			return out, err
		}
		out.ACL = append(out.ACL, command.ACL{Perms: perms, Scheme: a.Scheme, ID: a.ID})
	}
	return out, nil
}

// tagOf returns the tag of an item. It is what the condition IfUnchanged compares.
func tagOf(it *state.Item) string {
	if it.Node {
		return strconv.FormatInt(it.Stat.Mzxid, 16) + "." + strconv.Itoa(int(it.Stat.Aversion))
	}
	return strconv.FormatInt(it.Revision, 10)
}

// readCondition parses the condition of an item: a word, or a tag.
func readCondition(text string, into *command.EditItem) (err error) {
	word, known := map[string]command.Condition{
		api.IfAny: command.IfAny, api.IfAbsent: command.IfAbsent, api.IfPresent: command.IfPresent, api.IfMissing: command.IfMissing,
	}[text]
	if into.If = word; known {
		return nil
	}
	into.If = command.IfUnchanged
	if into.Node {
		zxid, aversion, _ := strings.Cut(text, ".")
		var n int64
		if into.Changed, err = strconv.ParseInt(zxid, 16, 64); err == nil {
			n, err = strconv.ParseInt(aversion, 10, 32)
		}
		into.Aversion = int32(n)
	} else {
		into.Changed, err = strconv.ParseInt(text, 10, 64)
	}
	if err != nil {
		return fmt.Errorf("if %q: want absent, present, missing, or the tag of the item", telemetry.Short(text))
	}
	return nil
}

// readLetters parses permissions in the form of letters.
func readLetters(text string) (all command.Permission, err error) {
	for _, letter := range text {
		bit := command.PermRead
		for ; letters(bit) != string(letter); bit <<= 1 {
			if bit > command.PermAdmin {
				return 0, fmt.Errorf("permissions %q: want some of the letters %s", telemetry.Short(text), letters(command.PermAll))
			}
		}
		all |= bit
	}
	return all, nil
}

// itemName returns the name of an item.
func itemName(it *command.EditItem) *api.Name {
	if it.Node {
		return &api.Name{Path: it.Name}
	}
	return &api.Name{Key: it.Name}
}
