package browse

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

// fakeCluster is a cluster in memory. It answers the requests of the browser as a member does.
type fakeCluster struct {
	mu      sync.Mutex
	items   map[string]*api.Item // by name
	changes []api.Change         // the oldest first
	// problem is the answer to all requests whose path begins with broken.
	broken  string
	problem api.Problem
}

func newFake() *fakeCluster {
	return &fakeCluster{items: map[string]*api.Item{}}
}

// Cluster implements Cluster.
func (f *fakeCluster) Cluster() string { return "the cluster test" }

// clock is when the first change was made. Each one comes a minute after the one before. The bubbles of synctest begin
// on the same day.
var clock = time.Date(2000, 1, 1, 9, 0, 0, 0, time.UTC)

// put writes an item, with its parents.
func (f *fakeCluster) put(name, value string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := api.ParseName(name)
	if err != nil {
		panic(err)
	}
	f.write(n, api.ValueOf([]byte(value)), len(value))
}

// remove removes an item.
func (f *fakeCluster) remove(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.items[name].Name
	delete(f.items, name)
	if i := strings.LastIndexByte(n.Path, '/'); i > 0 {
		f.items[n.Path[:i]].Children--
	}
	number := uint64(len(f.changes) + 1)
	f.changes = append(f.changes, api.Change{Number: number, Command: number, Name: n, What: api.Delete, Time: f.now(), By: "bob from 10.0.0.8"})
}

// now is the time of the next change.
func (f *fakeCluster) now() time.Time {
	return clock.Add(time.Duration(len(f.changes)+1) * time.Minute)
}

func (f *fakeCluster) write(n api.Name, value api.Value, size int) {
	if i := strings.LastIndexByte(n.Path, '/'); i > 0 {
		above := api.Name{Path: n.Path[:i]}
		if f.items[above.String()] == nil {
			f.write(above, api.Value{}, 0)
		}
		if f.items[n.String()] == nil {
			f.items[above.String()].Children++
		}
	}
	number := uint64(len(f.changes) + 1)
	at := f.now()
	it, what := f.items[n.String()], api.Set
	if it == nil {
		it, what = &api.Item{Name: n, Kind: api.Persistent, CreatedAt: at, Created: int64(number), Version: -1}, api.Create
		if !n.Node() {
			it.Kind, it.Version = api.Key, 0
		}
	}
	next := *it
	next.Value, next.Size, next.ChangedAt, next.Revision, next.By = value, size, at, int64(number), "ann from 10.0.0.7"
	next.Version++
	next.Tag = strconv.Itoa(int(number))
	f.items[n.String()] = &next
	f.changes = append(f.changes, api.Change{Number: number, Command: number, Name: n, What: what, Revision: int64(number), Time: at, By: next.By, Item: &next})
}

// Ask implements Cluster.
func (f *fakeCluster) Ask(ctx context.Context, path string, body any, take func(json.RawMessage) error) error {
	what, text, _ := strings.Cut(path, "?")
	q, err := url.ParseQuery(text)
	if err != nil {
		return err
	}
	if f.broken != "" && strings.HasPrefix(what, f.broken) {
		return client.Problem{Problem: f.problem}
	}
	if what == "watch" {
		return f.watch(ctx, q, take)
	}
	f.mu.Lock()
	found, err := f.answer(what, q, body)
	f.mu.Unlock()
	if limit, _ := strconv.Atoi(q.Get("limit")); limit > 0 {
		found = found[:min(limit, len(found))]
	}
	for _, one := range found {
		err = cmp.Or(err, send(one, take))
	}
	return err
}

func send(one any, take func(json.RawMessage) error) error {
	line, err := json.Marshal(one)
	if err != nil {
		return err
	}
	return take(line)
}

// watch sends the changes that come.
func (f *fakeCluster) watch(ctx context.Context, q url.Values, take func(json.RawMessage) error) error {
	f.mu.Lock()
	from := len(f.changes)
	f.mu.Unlock()
	for {
		f.mu.Lock()
		all := f.changes[from:]
		f.mu.Unlock()
		for i := range all {
			if from++; all[i].Name.Node() == (q.Get("name") == "/") {
				if err := send(all[i], take); err != nil {
					return err
				}
			}
		}
		if err := pause(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// answer returns the values of an answer.
func (f *fakeCluster) answer(what string, q url.Values, body any) (found []any, err error) {
	switch what {
	case "sessions":
		return []any{api.Session{Nodes: []api.Name{{Path: "/locks/job/_c_1-lock-0000000001"}}}}, nil
	case "locks":
		return []any{api.Lock{Name: api.Name{Path: "/locks/job"}, Kind: api.Mutex, Library: api.Curator, Contenders: []api.Contender{
			{Name: api.Name{Path: "/locks/job/_c_1-lock-0000000001"}, Holds: true, Label: "10.0.0.11", Since: clock},
			{Name: api.Name{Path: "/locks/job/_c_2-lock-0000000002"}, Label: "10.0.0.12", Since: clock.Add(time.Second)},
		}}}, nil
	case "leases":
		return []any{api.Lease{ID: "694d9c4a3f1d7e02", TTLMS: 30000, LeftMS: new(int64(21500)), Keys: 2}}, nil
	case "members":
		return nil, nil
	case "restore":
		return f.restore(body.(api.Job))
	}
	name, err := api.ParseName(q.Get("name"))
	if err != nil {
		return nil, err
	}
	switch what {
	case "item":
		it := f.items[name.String()]
		if it == nil && name.Path == "/" {
			it = &api.Item{Name: name, Kind: api.Persistent}
		}
		if it == nil {
			return nil, client.Problem{Problem: api.Problem{Error: name.String() + " does not exist", Code: "no-node"}}
		}
		return []any{it}, nil
	case "items":
		if q.Has("match") {
			return f.matching(name, q.Get("match")), nil
		}
		for _, it := range f.children(name, q.Get("after")) {
			found = append(found, it)
		}
		return found, nil
	case "log":
		older, _ := strconv.ParseUint(q.Get("older"), 10, 64)
		for _, c := range slices.Backward(f.changes) {
			deep := q.Get("recursive") == "true" && strings.HasPrefix(rawName(c.Name), rawName(name))
			if (c.Name == name || deep) && (older == 0 || c.Number < older) {
				found = append(found, c)
			}
		}
		return found, nil
	}
	return nil, fmt.Errorf("the fake cluster has no %s", what)
}

// matching returns the items whose last part fits a pattern.
func (f *fakeCluster) matching(root api.Name, pattern string) (found []any) {
	for _, name := range slices.Sorted(maps.Keys(f.items)) {
		if fits, _ := filepath.Match(pattern, name[strings.LastIndexByte(name, '/')+1:]); fits && f.items[name].Name.Node() == root.Node() {
			found = append(found, f.items[name])
		}
	}
	return found
}

// restore brings a single item back.
func (f *fakeCluster) restore(job api.Job) ([]any, error) {
	done := api.Progress{Done: true, From: job.Before}
	var was *api.Item
	for _, c := range f.changes {
		if c.Name == job.Name && c.Number < job.Before {
			was = c.Item
		}
	}
	switch now := f.items[job.Name.String()]; {
	case was == nil:
		done.Removed = 1
	case now == nil:
		done.Created = 1
	default:
		done.Changed = 1
	}
	if !job.DryRun && was != nil {
		f.write(job.Name, was.Value, was.Size)
	}
	return []any{api.JobLine{Progress: &done}}, nil
}

// children returns the children of an item behind one of them.
func (f *fakeCluster) children(above api.Name, after string) []*api.Item {
	start, seen, all := strings.TrimSuffix(rawName(above), "/"), map[api.Name]bool{}, []*api.Item(nil)
	if start != "" || above.Node() {
		start += "/"
	}
	for _, it := range f.items {
		rest, below := strings.CutPrefix(rawName(it.Name), start)
		if !below || rest == "" || it.Name.Node() != above.Node() {
			continue
		}
		one := *it
		one.Value = api.Value{}
		if i := strings.IndexByte(rest[1:], '/'); i >= 0 {
			if above.Node() {
				continue
			}
			one = api.Item{Name: api.Name{Key: start + rest[:i+2]}, Kind: api.Folder}
		}
		if !seen[one.Name] && (after == "" || one.Name.String() > after) {
			seen[one.Name], all = true, append(all, &one)
		}
	}
	slices.SortFunc(all, func(a, b *api.Item) int { return cmp.Compare(rawName(a.Name), rawName(b.Name)) })
	return all
}

// fakeCommands stand for okapi's other commands.
type fakeCommands struct {
	// edited is what the editor does.
	edited func(name api.Name) (string, error)
}

func (fakeCommands) Value(it *api.Item) ([]byte, error) { return it.Bytes() }

func (fakeCommands) Stat(it *api.Item) string {
	return fmt.Sprintf("size  %d bytes  dataLength = %[1]d\n", it.Size)
}

func (fakeCommands) Diff(d *api.Difference) string {
	was, is := []byte(nil), []byte(nil)
	if d.Was != nil {
		was, _ = d.Was.Bytes()
	}
	if d.Is != nil {
		is, _ = d.Is.Bytes()
	}
	return fmt.Sprintf("was:\n%s\nis:\n%s\n", was, is)
}

func (c fakeCommands) Edit(_ context.Context, name api.Name) (string, error) { return c.edited(name) }

func (fakeCommands) Sessions(context.Context) ([]api.Session, error) {
	return []api.Session{
		{ID: "0x1a2a938e3060001", TimeoutMS: 10000, HeardMS: new(int64(1340)), Ephemerals: 4, Connection: &api.Connection{Member: "n1", Address: "10.0.0.11:52354", Watches: 12}},
		{ID: "0x1a2a938e3060002", TimeoutMS: 40000, HeardMS: new(int64(12_000)), Ephemerals: 1, Connection: &api.Connection{Member: "n2", Address: "10.0.0.12:52364"}},
	}, nil
}
