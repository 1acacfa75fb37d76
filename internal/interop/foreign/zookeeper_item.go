package foreign

import (
	"context"
	"fmt"
	"net/http"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// Item implements admin.ForeignData.
func (z *zooKeeper) Item(ctx context.Context, name api.Name, revision int64) (state.Item, error) {
	if err := wantsZnode(name.Node(), revision); err != nil {
		return state.Item{}, err
	}
	x, err := z.exchange(ctx)
	if err != nil {
		return state.Item{}, err
	}
	defer x.end()
	n := zkNode{path: name.Path, requests: []*zkRequest{{op: jute.OpGetData, path: name.Path}, {op: jute.OpGetACL, path: name.Path}}}
	if err := x.all(ctx, n.requests...); err != nil {
		return state.Item{}, err
	}
	it, there, err := n.item()
	if err == nil && (!there || it.Denied) {
		err = admin.Unreadable(codeOfTop(there), name)
	}
	return it, err
}

// wantsZnode refuses a request for a key of etcd clients or for the past. A ZooKeeper has neither.
func wantsZnode(node bool, revision int64) error {
	switch {
	case !node:
		return admin.Refuse(http.StatusBadRequest, api.CodeBadRequest, "a ZooKeeper has znodes and no keys of etcd clients: write a path, such as /app")
	case revision != 0:
		return admin.ErrNoHistory
	}
	return nil
}

func nameOfNode(path string) api.Name { return api.Name{Path: path} }

// codeOfTop returns why a znode cannot be read.
func codeOfTop(there bool) state.Code {
	if there {
		return state.NoAuth
	}
	return state.NoNode
}

// item returns what the answers say of a znode. there is false if it does not exist any more.
func (n *zkNode) item() (it state.Item, there bool, err error) {
	it = state.Item{Name: n.path, Node: true}
	for _, q := range n.requests {
		switch {
		case q.code == jute.CodeNoNode:
			return it, false, nil
		case q.code == jute.CodeNoAuth:
			return state.Item{Name: n.path, Node: true, Denied: true}, true, nil
		case q.code != jute.CodeOK:
			return it, false, fmt.Errorf("%s: %s", n.path, inWords(q.code))
		}
		if err := q.addTo(&it); err != nil {
			return it, false, fmt.Errorf("%s: read the answer: %w", n.path, err)
		}
	}
	return it, true, nil
}

// addTo adds what an answer says to an item.
func (q *zkRequest) addTo(it *state.Item) error {
	var r jute.Reader
	r.Reset(q.body)
	var stat jute.Stat
	switch q.op {
	case jute.OpGetData:
		it.Data = r.Bytes()
	case jute.OpGetACL:
		for _, a := range jute.DecodeACLs(&r) {
			it.ACL = append(it.ACL, command.ACL{Perms: command.Permission(a.Perms), Scheme: a.Scheme, ID: a.ID})
		}
	case jute.OpGetChildren:
		return nil
	}
	stat.Decode(&r)
	var owner state.Znode
	owner.SetOwnerMark(stat.EphemeralOwner)
	it.Stat, it.Version, it.ChangedMS, it.CreatedMS = state.Stat(stat), int64(stat.Version), stat.Mtime, stat.Ctime
	it.Owner, it.Container, it.TTLMS = owner.Owner, owner.Container, owner.TTL
	return r.Err()
}

// mayHaveChildren reports whether the answers leave it open that there are children.
func (n *zkNode) mayHaveChildren() bool {
	it, there, err := n.item()
	return err == nil && there && !it.Denied && it.Stat.NumChildren > 0
}

// inWords describes an error code.
func inWords(code jute.ErrorCode) string {
	switch code {
	case jute.CodeSessionClosedRequireAuth, jute.CodeAuthFailed:
		return "the ZooKeeper wants clients to log in with SASL, which okapi does not do as a client"
	case jute.CodeUnimplemented:
		return "the ZooKeeper does not know such requests: it is too old"
	case jute.CodeThrottledOp:
		return "the ZooKeeper has too much to do"
	}
	return fmt.Sprintf("ZooKeeper's error %d", code)
}
