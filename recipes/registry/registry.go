// Package registry registers the instances of services, finds them, and balances calls over them. It works with
// ZooKeeper, etcd and okapi, and its clients go on working while no server can be reached.
//
// An instance calls [Registry.Register], and [Registration.Leave] before it stops. A client makes a [Balancer], and
// either gives [Balancer.Transport] to an [net/http.Client] or calls [Balancer.Pick]. Package grpcresolver does the
// same for gRPC. [Registry.Lookup] and [Registry.Watch] return the lists themselves.
//
// # When the servers fail
//
// A client keeps the last list of each service in memory, and in a file if [Options.CacheDir] is set. It uses that
// list for as long as the servers are gone. An instance writes its entry again by itself whenever the entry is lost.
//
// If most instances vanish within 30 seconds, a client keeps them with the status [Doubtful] for five minutes, and
// longer while no instance is up. It drops instances that were not Up when they vanished, and those that were removed
// on purpose. Such removals are recorded below /services.removed, so clients need permission to read there, and
// instances to read and write.
//
// # Entries
//
// Instance a of service web is the ephemeral znode or leased key /services/web/a. Its value is JSON that Curator's
// service discovery and etcd's naming/endpoints can read. This package also reads their entries, and those of Spring
// Cloud ZooKeeper. It logs and ignores an entry that it cannot read.
package registry

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/okapi-kv/okapi/recipes"
)

const (
	// closeWait is how long Leave and Close wait for the servers, to change an entry and to delete it.
	closeWait = time.Second
	// removalsWait is how long a read or write of the removals may take.
	removalsWait = 3 * time.Second
	// closeGrace is the grace period of the instances that Close removes.
	closeGrace = 250 * time.Millisecond
)

// Registry registers instances and watches services. It is safe for concurrent use. One for each process is enough.
type Registry struct {
	group    func(name string) group
	removals removals
	servers  string
	folder   string
	cacheDir string
	log      *slog.Logger

	// ctx ends at Close. Goroutines are added to wg only with mu held and before ctx ends.
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu    sync.Mutex
	views map[string]*view
	// registrations has those that have not left, by "service/ID". The value is nil while Register waits.
	registrations map[string]*Registration
}

// Options are the options of a Registry. The zero value has the defaults.
type Options struct {
	// BasePath is the parent path of all services in the cluster. If it is empty, it is "/services".
	BasePath string
	// CacheDir is a directory for the last list of each service. It is created if needed, and the processes of one
	// user may share it. If it is empty, a process that starts while the servers are gone has no lists.
	CacheDir string
	// Logger gets warnings about refusals, lost contact, vanished instances, failed checks, and unreadable entries and
	// files. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// group is what a Registry needs of a recipes.Group. Tests have their own.
type group interface {
	Join(ctx context.Context, id string, value []byte) (membership, error)
	Watch(ctx context.Context) iter.Seq2[[]recipes.Member, error]
}

type membership interface {
	Set(ctx context.Context, value []byte) error
	Leave(ctx context.Context) error
}

type recipesGroup struct{ *recipes.Group }

func (g recipesGroup) Join(ctx context.Context, id string, value []byte) (membership, error) {
	return g.Group.Join(ctx, id, value)
}

// New returns a Registry on the servers of client. It does no I/O. If opts is nil, the defaults are used.
//
// The entry of a crashed instance stays for the TTL of the client: see [recipes.WithTTL].
func New(client *recipes.Client, opts *Options) *Registry {
	groups := func(name string) group { return recipesGroup{client.Group(name)} }
	shards := func(path string) shard { return recipes.NewConfig[string](client, path) }
	return newRegistry(client.String(), groups, shards, opts)
}

func newRegistry(servers string, groups func(name string) group, shards func(path string) shard, opts *Options) *Registry {
	opts = cmp.Or(opts, &Options{})
	ctx, cancel := context.WithCancel(context.Background())
	folder := path.Join("/", cmp.Or(opts.BasePath, "/services"))
	return &Registry{
		group: groups, servers: servers, folder: folder, removals: removals{folder + removalsSuffix, shards}, cacheDir: opts.CacheDir,
		log: cmp.Or(opts.Logger, slog.New(slog.DiscardHandler)), ctx: ctx, cancel: cancel,
		views: map[string]*view{}, registrations: map[string]*Registration{},
	}
}

// Close ends all watches and checks, and writes the cache files. It removes the instances that have not left, as
// [Registration.Leave] does, but with a grace period of 250 ms. It does not close the client.
//
// After Close, the Registry and its balancers return [recipes.ErrClosed].
func (r *Registry) Close() error {
	r.mu.Lock()
	r.cancel()
	registrations := r.registrations
	r.registrations = nil
	r.mu.Unlock()

	err := runRemovals(slices.Collect(maps.Values(registrations)))
	r.wg.Wait()
	return err
}

// runRemovals removes instances at the same time. A nil stands for one that Register has not finished.
func runRemovals(registrations []*Registration) error {
	errs := make([]error, len(registrations))
	var wg sync.WaitGroup
	for i, reg := range registrations {
		if reg != nil {
			wg.Go(func() { errs[i] = reg.remove(min(reg.grace, closeGrace), nil) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}

// view returns the view of a service, and starts it at its first use.
func (r *Registry) view(service string) (*view, error) {
	if err := validateName(service); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return nil, recipes.ErrClosed
	}
	if v := r.views[service]; v != nil {
		return v, nil
	}
	name := path.Join(r.folder, service)
	v := &view{service: service, group: r.group(name), removals: r.removals, log: r.log.With("service", service), changed: make(chan struct{})}
	if r.cacheDir != "" {
		v.file = newCacheFile(r.cacheDir, service, r.servers+" "+name)
	}
	r.views[service] = v
	r.runLocked(func() { v.run(r.ctx) })
	return v, nil
}

// runLocked starts a goroutine that Close waits for.
func (r *Registry) runLocked(f func()) { r.wg.Go(f) }
