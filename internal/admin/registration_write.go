package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// location is an item that a registration reads and writes. If the tree has no keys, it is a plain key.
type location struct {
	name api.Name
	// key is how a txn names the item.
	key string
}

func (g *registration) locate(path string) (at location) {
	g.data.Read(func(v state.View) { at = locationOf(v, path) })
	return at
}

// EntryName returns the item for the path of a Registrant.
func EntryName(v state.View, path string) api.Name { return locationOf(v, path).name }

func locationOf(v state.View, path string) location {
	settings, _ := v.Settings()
	if settings.TreePrefix == "" {
		return location{api.Name{Key: path}, path}
	}
	return location{api.Name{Path: path}, settings.TreePrefix + path}
}

// needsEdits returns the current value for keysFull.
func (g *registration) needsEdits() (needs bool) {
	g.data.Read(func(v state.View) {
		following := v.Following() // An edit would be forwarded, and no txn could remove its znode.
		needs = v.HasAlarm(command.AlarmNoSpace) && g.name.Node() && v.Level() >= command.LevelEdits && !following.IsCopy()
	})
	return needs
}

// item reads an item. The empty item stands for none.
func (g *registration) item(at location) (it state.Item, _ error) {
	code := state.Incomplete
	g.data.Read(func(v state.View) {
		if b := state.Browse(v, &g.Caller); !b.IsIncomplete(at.name.Node()) {
			it, code = b.Item(at.name.Path+at.name.Key, at.name.Node())
		}
	})
	switch code {
	case state.OK:
		return it, nil
	case state.Incomplete:
		return it, ErrIncomplete
	case state.NoNode, state.KeyNotFound:
		return state.Item{}, nil
	}
	return state.Item{}, command.Denied
}

// write gives an item a value, if it is still as it was read. The item keeps its owner.
func (g *registration) write(ctx context.Context, at location, read *state.Item, value []byte) error {
	if g.keysFull {
		return g.commitEdit(ctx, read, command.EditItem{Node: true, Name: at.name.Path, Data: value})
	}
	return g.commit(ctx, at, read, &command.Put{Key: at.key, Value: value, IgnoreLease: read.Name != ""})
}

// create writes the entry with the TTL of the request, and returns its new lease, if any. A znode cannot change its
// owner, so the same command deletes an old one.
func (g *registration) create(ctx context.Context, old *state.Item, value []byte) (lease int64, err error) {
	defer g.revoke(ctx, old.Owner)
	if g.keysFull {
		return 0, g.createTTLNode(ctx, old, value)
	}
	grant := &command.LeaseGrant{ID: g.leasePrefix()<<leaseRandomBits | rand.Int64N(1<<leaseRandomBits) | 1, TTL: g.ttl}
	var ops []command.Command
	if old.Node {
		ops = append(ops, &command.DeleteRange{Key: g.key})
	}
	txn := g.ifUnchanged(old, append(ops, &command.Put{Key: g.key, Value: value, Lease: grant.ID})...)
	err = g.propose(func() (state.Result, error) { return g.proposeLeased(ctx, g.Caller, grant, txn) })
	if old.TTLMS > 0 && command.OutcomeOf(err) == command.TooMany { // Only a write renews it.
		return 0, g.createTTLNode(ctx, old, value)
	}
	_, isRefused := errors.AsType[problemError](err)
	if isRefused || errors.Is(err, errEntryChanged) || err != nil && !command.OutcomeOf(err).MayHaveTakenEffect() {
		g.revoke(ctx, grant.ID)
	}
	return grant.ID, err
}

func (g *registration) createTTLNode(ctx context.Context, old *state.Item, value []byte) error {
	node := command.EditItem{Node: true, Name: g.name.Path, Data: value, Kind: command.NodeTTL, TTL: g.ttl * 1000}
	if old.Owner == 0 {
		return g.commitEdit(ctx, old, node)
	}
	return g.commitEdit(ctx, old, command.EditItem{Node: true, Name: g.name.Path, Remove: true}, node)
}

// commit carries out operations on an item, if it is still as it was read.
func (g *registration) commit(ctx context.Context, at location, read *state.Item, ops ...command.Command) error {
	return g.propose(func() (state.Result, error) { return g.data.Propose(ctx, g.Caller, at.ifUnchanged(read, ops...)) })
}

// ifUnchanged returns a txn whose operations need the item to be as it was read.
func (at location) ifUnchanged(read *state.Item, ops ...command.Command) *command.Txn {
	unchanged := []command.Compare{{Key: at.key, Target: command.CompareVersion}}
	if read.Name != "" { // Revisions would not do: znodes have none while the cluster follows an etcd.
		unchanged = []command.Compare{
			{Key: at.key, Target: command.CompareValue, Value: read.Data}, {Key: at.key, Target: command.CompareLease, Number: read.Owner},
		}
	}
	return &command.Txn{Compares: unchanged, Success: ops}
}

// commitEdit is commit for edits of one znode.
func (g *registration) commitEdit(ctx context.Context, read *state.Item, items ...command.EditItem) error {
	items[0].If = command.IfAbsent
	if read.Name != "" {
		items[0].If, items[0].Changed, items[0].Aversion = command.IfUnchanged, read.Stat.Mzxid, read.Stat.Aversion
	}
	edit := &command.Edit{Parents: command.NodeImplicit, Items: items}
	return g.propose(func() (state.Result, error) { return g.data.Propose(ctx, g.Caller, edit) })
}

// propose sends a write, unless the attempt is abandoned. A refusal is a problemError.
func (g *registration) propose(send func() (state.Result, error)) error {
	if g.isAbandoned {
		return g.problem(command.TimedOut)
	}
	result, err := send()
	if done, is := result.Body.(*state.TxnResult); is && !done.Succeeded {
		return errEntryChanged
	}
	if err != nil || result.Code == state.OK {
		return err
	}
	if result.Code == state.NoSpace && !g.keysFull && g.needsEdits() { // The alarm is newer than the request.
		g.keysFull = true
		return errEntryChanged
	}
	p := Problem{Code: strings.ReplaceAll(result.Code.String(), " ", "-"), Name: &g.name}
	p.Error = strings.TrimSpace(fmt.Sprintf("%v cannot be changed: %v %s", g.name, result.Code, result.Detail))
	switch result.Code {
	case state.Changed:
		return errEntryChanged
	case state.PermissionDenied, state.NoAuth:
		return g.problem(command.Denied)
	case state.FollowsZooKeeper:
		p.Error = fmt.Sprintf("%v cannot be changed here while okapi follows a ZooKeeper: use a ZooKeeper client, or try again after okapi follow finish", g.name)
	case state.NoSpace, state.QuotaExceeded:
		return problemError{http.StatusInsufficientStorage, p}
	}
	return problemError{http.StatusConflict, p}
}
