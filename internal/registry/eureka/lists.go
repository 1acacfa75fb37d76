package eureka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
)

// application has the instances of a list. Callers with the same permissions share it, so it never changes.
type application struct {
	instances []*listed
	counts    map[string]int // by status
}

func applicationOf(list *catalog.List) *application {
	return services.Derive(list, func() *application {
		a, seen := &application{counts: map[string]int{}}, map[string]bool{}
		add := func(one *listed) {
			if one != nil && !seen[one.id()] { // A client keeps each ID once, and the hash code must count alike.
				a.instances, seen[one.id()] = append(a.instances, one), true
				a.counts[one.Status]++
			}
		}
		own, others := registry.Split(list, protocol)
		for _, entry := range own {
			add(services.Derive(entry, func() *listed { return listedOf(entry, new(entry.Record()), registered) }))
		}
		for _, other := range others {
			if !strings.EqualFold(other.Name, list.Name) { // It is here by its alias. Clients keep one list for each name.
				other.Name = list.Name
			}
			add(listedOf(other.Entry, &other.Record, foreign))
		}
		return a
	})
}

// listedOf returns nil if translate does.
func listedOf(entry *services.Decoded, r *services.Record, translate func(*services.Record) *instance) *listed {
	in := translate(r)
	if in == nil {
		return nil
	}
	in.complete(r)
	return newListed(in, entry.ModRevision)
}

// hashCode is Applications.getReconcileHashCode: it only counts the statuses.
type hashCode string

func hashOfCounts(counts map[string]int) hashCode {
	var b []byte
	for _, status := range slices.Sorted(maps.Keys(counts)) {
		b = fmt.Appendf(b, "%s_%d_", status, counts[status])
	}
	return hashCode(b)
}

func hashOf(all *catalog.Overview) hashCode {
	counts := map[string]int{}
	for _, list := range all.Lists {
		for status, n := range applicationOf(list).counts {
			counts[status] += n
		}
	}
	return hashOfCounts(counts)
}

func fullList(all *catalog.Overview) *document {
	return services.Derive(all, func() *document {
		d := &document{hash: hashOf(all), version: all.ChangedAt}
		for _, list := range all.Lists {
			d.instances = append(d.instances, applicationOf(list).instances...)
		}
		return d
	})
}

// prepareRead returns the error for something that is missing.
func (c *call) prepareRead(ctx context.Context) (missing, _ error) {
	if c.r.URL.Query().Get("regions") != "" {
		return nil, registry.Unsupported(protocol, "the parameter regions")
	}
	if !c.CatchUp(ctx) {
		return registry.ErrNoQuorum, nil
	}
	return registry.Refuse(http.StatusNotFound, "there is no such instance"), nil
}

// withAll answers from all applications.
func (c *call) withAll(ctx context.Context, answer func(all *catalog.Overview, missing error) error) error {
	missing, err := c.prepareRead(ctx)
	all, code := c.Member.Catalog.Overview(&c.caller)
	if err := cmp.Or(err, registry.ListError(code)); err != nil {
		return err
	}
	return answer(all, missing)
}

func (c *call) getAll(ctx context.Context) error {
	return c.withAll(ctx, func(all *catalog.Overview, _ error) error {
		if d := c.deltas.of(all.Viewer); d != nil { // The client's next delta must delete what it gets now.
			d.advance(all)
		}
		return c.send(ctx, fullList(all))
	})
}

func (c *call) getDelta(ctx context.Context) error {
	return c.withAll(ctx, func(all *catalog.Overview, _ error) error {
		d := c.deltas.of(all.Viewer)
		if d == nil {
			return c.send(ctx, fullList(all))
		}
		d.advance(all)
		return c.send(ctx, d.current())
	})
}

func getVirtual(names func(*instance) string) func(*call, context.Context) error {
	return func(c *call, ctx context.Context) error {
		return c.withAll(ctx, func(all *catalog.Overview, _ error) error {
			d, counts := &document{version: all.ChangedAt}, map[string]int{}
			for _, one := range fullList(all).instances {
				if strings.Contains(","+names(one.instance)+",", ","+c.name+",") {
					d.instances = append(d.instances, one)
					counts[one.Status]++
				}
			}
			d.hash = hashOfCounts(counts)
			return c.send(ctx, d)
		})
	}
}

func (c *call) findInstance(ctx context.Context) error {
	return c.withAll(ctx, func(all *catalog.Overview, missing error) error {
		return c.sendInstance(ctx, fullList(all).instances, c.name, missing)
	})
}

// withApplication answers from the instances of one application, if there are any.
func (c *call) withApplication(ctx context.Context, answer func(all []*listed, missing error) error) error {
	missing, err := c.prepareRead(ctx)
	list, refusal := c.List(catalog.AnyCase(strings.ToLower(c.name)), &c.caller)
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	if all := applicationOf(list).instances; all != nil {
		return answer(all, missing)
	}
	return missing
}

func (c *call) getApplication(ctx context.Context) error {
	return c.withApplication(ctx, func(all []*listed, _ error) error {
		return c.send(ctx, &document{root: oneApplication, instances: all})
	})
}

func (c *call) getInstance(ctx context.Context) error {
	return c.withApplication(ctx, func(all []*listed, missing error) error { return c.sendInstance(ctx, all, c.id, missing) })
}

func (c *call) sendInstance(ctx context.Context, all []*listed, id string, missing error) error {
	if i := slices.IndexFunc(all, func(one *listed) bool { return one.id() == id }); i >= 0 {
		return c.send(ctx, &document{root: oneInstance, instances: all[i : i+1]})
	}
	return missing
}
