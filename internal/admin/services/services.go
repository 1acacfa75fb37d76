// Package services recognises the entries that service registries keep in znodes and keys, and groups them into
// services. It does no I/O.
//
// An entry is recognised by its place and its content, because several libraries use the same places, such as
// /services. Any client may have written a value. So the work for one entry, and the size of its instance, are limited.
package services

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Entry is a znode or key that may describe an instance of a service.
type Entry struct {
	Name  api.Name
	Value []byte
	// Owner is the session or lease with which the entry ends; 0 for none.
	Owner int64
	// Since is when the entry was created; zero if it is not known.
	Since time.Time
	// Seq is the sequence number of its last change; 0 if it is not known. Decoding does not use it.
	Seq uint64
	// Companion is the value of the item that CompanionOf names; nil if there is none.
	Companion []byte
}

// valueBytesMax is the size of the largest value that is decoded. A larger one is unreadable. go-micro has the largest
// values: they describe each method of the service.
const valueBytesMax = 256 << 10

// Find returns the services that entries belong to, sorted by name. Their instances are sorted by the names of their
// entries. Entries of no known layout are left out. Find does not change or keep the entries.
//
// An entry that does not decode is an unreadable instance if its place belongs to a service: either the place alone
// proves the layout, or another entry there has it.
func Find(entries []Entry) []api.Service {
	all := make([]*Decoded, len(entries))
	for i := range entries {
		all[i] = Decode(entries[i])
	}
	return Group(all)
}

// Decoded is an entry with the result of decoding it. It never changes, so it can be kept as long as the entry stays
// the same.
type Decoded struct {
	*entry
	// service is that of the first layout that decodes the entry. instance is nil if there is none.
	service  serviceKey
	instance *api.Instance
}

// Decode is the first step of Find, for one entry. The result refers to the entry's value.
func Decode(from Entry) *Decoded {
	e := newEntry(&from)
	if len(e.Value) > valueBytesMax || len(e.Companion) > valueBytesMax {
		return &Decoded{entry: e}
	}
	for _, l := range layouts {
		p, is := l.place(e)
		if !is {
			continue
		}
		if in, ok := l.decode(e); ok {
			return &Decoded{e, serviceKey{l.name, e.nameAt(p.folder), cmp.Or(in.service, p.service)}, new(in.bounded(e))}
		}
	}
	return &Decoded{entry: e}
}

// IsOff reports whether the entry is an instance that says that it is not up.
func (d *Decoded) IsOff() bool { return d.instance != nil && d.instance.Status != api.InstanceUp }

// Group is the second step of Find. The services share the endpoints and tags of the entries: do not change them.
func Group(all []*Decoded) []api.Service {
	c := newCatalog()
	c.assign(all, func(s *api.Service, d *Decoded) {
		if d.instance == nil {
			s.Instances = append(s.Instances, instance{status: api.InstanceUnreadable}.bounded(d.entry))
		} else {
			s.Instances = append(s.Instances, *d.instance)
		}
	})
	return c.sorted()
}

// ByService returns the entries that Group would put into services, by the name of the service. Their order depends
// only on the entries.
func ByService(all []*Decoded) map[string][]*Decoded {
	byName := map[string][]*Decoded{}
	newCatalog().assign(all, func(s *api.Service, d *Decoded) { byName[s.Name] = append(byName[s.Name], d) })
	return byName
}

// catalog collects services.
type catalog struct {
	byKey map[serviceKey]*api.Service
	// first has the first service of each layout and place. Its keys have no name.
	first map[serviceKey]*api.Service
}

type serviceKey struct {
	layout string
	at     api.Name
	name   string
}

func newCatalog() *catalog {
	return &catalog{byKey: map[serviceKey]*api.Service{}, first: map[serviceKey]*api.Service{}}
}

// assign calls add for each entry that belongs to a service: first for those that decode, then for the others.
func (c *catalog) assign(all []*Decoded, add func(*api.Service, *Decoded)) {
	all = slices.SortedFunc(slices.Values(all), func(a, b *Decoded) int { return compareNames(a.Name, b.Name) })
	for _, d := range all {
		if d.instance != nil {
			add(c.service(d.service.layout, d.service.at, d.service.name), d)
		}
	}
	for _, d := range all {
		if d.instance != nil {
			continue
		}
		if s := c.serviceOfUnreadable(d.entry); s != nil {
			add(s, d)
		}
	}
}

// serviceOfUnreadable returns the service at the place of an entry that no layout decodes; nil if there is none.
func (c *catalog) serviceOfUnreadable(e *entry) *api.Service {
	if e.Owner == 0 && len(e.Value) == 0 {
		return nil // It is a folder.
	}
	for _, l := range layouts {
		p, is := l.place(e)
		if !is {
			continue
		}
		if s := c.first[serviceKey{layout: l.name, at: e.nameAt(p.folder)}]; s != nil {
			return s
		}
		if p.certain {
			return c.service(l.name, e.nameAt(p.folder), p.service)
		}
	}
	return nil
}

// service returns a service, and adds it if it is new.
func (c *catalog) service(layout string, at api.Name, name string) *api.Service {
	key, place := serviceKey{layout, at, name}, serviceKey{layout: layout, at: at}
	if c.byKey[key] == nil {
		c.byKey[key] = &api.Service{Name: clip(name), Layout: layout, At: at}
		c.first[place] = cmp.Or(c.first[place], c.byKey[key])
	}
	return c.byKey[key]
}

func (c *catalog) sorted() []api.Service {
	all := make([]api.Service, 0, len(c.byKey))
	for _, s := range c.byKey {
		slices.SortFunc(s.Instances, func(a, b api.Instance) int { return compareNames(a.Name, b.Name) })
		if s.Layout == api.LayoutDubbo || s.Layout == api.LayoutDubboApplication {
			s.Instances = onePerAddress(s.Instances)
		}
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b api.Service) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Layout, b.Layout), compareNames(a.Instances[0].Name, b.Instances[0].Name))
	})
	return all
}

func compareNames(a, b api.Name) int {
	return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Key, b.Key))
}

// ownerText returns a session or lease as the API writes it.
func ownerText(owner int64) string {
	if owner == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(owner), 16)
}
