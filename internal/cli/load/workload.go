package load

import "slices"

// Workload is a kind of load that users choose by its name.
type Workload struct {
	Name string
	// ZooKeeper says that it uses ZooKeeper's protocol. Each protocol can have a workload with the same name.
	ZooKeeper bool
	// Does describes what a request does.
	Does string
	// Needs is what must exist before.
	Needs Need
	// New says that each request uses another key. If the workload needs keys, it is an existing one. If not, it is a
	// new one.
	New bool

	make func(d *Data, key int, r *Request)
}

// Need is what must exist before a workload can run.
type Need uint8

// The needs of workloads.
const (
	Nothing Need = iota
	Keys
	Leases
	// Nodes are znodes with their parents.
	Nodes
	// Parents are znodes without children.
	Parents
)

// The workloads that cannot be mixed with others. The first two do not consist of single requests: see Plan.RunWatches
// and Load.UseSessions.
const (
	WatchName    = "watch"
	SessionsName = "sessions"
	DeleteName   = "delete"
)

// KeepAliveName is a workload that UseGRPCGo does not support. It does not support watches either.
const KeepAliveName = "keep-alive"

// Workloads returns all workloads.
func Workloads() []Workload {
	return []Workload{
		{Name: "put", Does: "write a key", make: (*Data).put},
		{Name: "get", Does: "read a key", Needs: Keys, make: (*Data).get},
		{Name: "txn", Does: "write two keys at once, if one of them is there", Needs: Keys, make: (*Data).txn},
		{Name: "kube", Does: "create a key as Kubernetes does: if it does not exist", New: true, make: (*Data).kube},
		{Name: "range", Does: "read --page keys from some key on", Needs: Keys, make: (*Data).rangeOf},
		{Name: "list", Does: "read all keys, --page at a time", Needs: Keys, make: (*Data).list},
		{Name: DeleteName, Does: "remove a key", Needs: Keys, New: true, make: (*Data).delete},
		{Name: "lease", Does: "grant a lease", New: true, make: (*Data).grant},
		{Name: KeepAliveName, Does: "renew a lease", Needs: Leases, make: (*Data).keepAlive},
		{Name: WatchName, Does: "notify --watches watches of a write", Needs: Keys, make: (*Data).put},

		{Name: "create", ZooKeeper: true, Does: "create a znode", Needs: Parents, New: true, make: (*Data).create},
		{Name: "set", ZooKeeper: true, Does: "write a znode", Needs: Nodes, make: (*Data).setData},
		{Name: "get", ZooKeeper: true, Does: "read a znode", Needs: Nodes, make: (*Data).getData},
		{Name: "children", ZooKeeper: true, Does: "list the --page children of a znode", Needs: Nodes, make: (*Data).children},
		{Name: DeleteName, ZooKeeper: true, Does: "remove a znode", Needs: Nodes, New: true, make: (*Data).remove},
		{Name: WatchName, ZooKeeper: true, Does: "notify --watches sessions of a write", Needs: Nodes, make: (*Data).setData},
		{Name: SessionsName, ZooKeeper: true, Does: "open a session and close it", make: (*Data).getData},
	}
}

// Find returns the workload with this name and protocol.
func Find(name string, zooKeeper bool) (w Workload, found bool) {
	all := Workloads()
	i := slices.IndexFunc(all, func(w Workload) bool { return w.Name == name && w.ZooKeeper == zooKeeper })
	if i < 0 {
		return w, false
	}
	return all[i], true
}

func (d *Data) put(key int, r *Request) {
	r.Kind, r.Key, r.Value = Put, d.addKey(r.Key[:0], key), d.value(key)
}

func (d *Data) get(key int, r *Request) {
	r.Kind, r.Key, r.Value, r.Stale = Get, d.addKey(r.Key[:0], key), d.value(key), d.Stale
}

func (d *Data) txn(key int, r *Request) {
	r.Kind, r.If, r.Key = Txn, Exists, d.addKey(r.Key[:0], key)
	d.write(r, 0, key, d.addKey)
	d.write(r, 1, (key+1)%d.Keys, d.addKey)
}

func (d *Data) kube(key int, r *Request) {
	r.Kind, r.If, r.Key = Txn, Missing, d.addKey(r.Key[:0], key)
	d.write(r, 0, key, d.addKey)
}

func (d *Data) rangeOf(key int, r *Request) {
	key = min(key, max(0, d.Keys-d.Page))
	r.Want = min(d.Page, d.Keys)
	r.Kind, r.Key, r.End, r.Stale = Range, d.addKey(r.Key[:0], key), d.addKey(r.End[:0], key+r.Want), d.Stale
}

// list reads one page, like a client that reads all keys: from its first key up to the end, with a limit.
func (d *Data) list(page int, r *Request) {
	from := page % ((d.Keys + d.Page - 1) / d.Page) * d.Page
	r.Kind, r.Key, r.End, r.Stale = Range, d.addKey(r.Key[:0], from), d.addKey(r.End[:0], d.Keys), d.Stale
	r.Limit, r.Want = d.Page, min(d.Page, d.Keys-from)
}

func (d *Data) delete(key int, r *Request) {
	r.Kind, r.Key = DeleteRange, d.addKey(r.Key[:0], key)
}

func (d *Data) grant(key int, r *Request)     { r.Kind, r.ID = Grant, d.Lease+int64(key) }
func (d *Data) keepAlive(key int, r *Request) { r.Kind, r.ID = KeepAlive, d.Lease+int64(key) }

func (d *Data) create(key int, r *Request) {
	r.Kind, r.Key, r.Value = Create, d.addNode(r.Key[:0], key), d.value(key)
}

func (d *Data) setData(key int, r *Request) {
	r.Kind, r.Key, r.Value = SetData, d.addNode(r.Key[:0], key), d.value(key)
}

func (d *Data) getData(key int, r *Request) {
	r.Kind, r.Key, r.Value = GetData, d.addNode(r.Key[:0], key), d.value(key)
}

func (d *Data) children(key int, r *Request) {
	r.Kind, r.Key, r.Want = Children, d.addParent(r.Key[:0], key%d.Parents), (d.Keys-key%d.Parents+d.Parents-1)/d.Parents
}

func (d *Data) remove(key int, r *Request) {
	r.Kind, r.Key, r.Lenient = Delete, d.addNode(r.Key[:0], key), true
}
