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

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// serviceKey identifies an api.Service.
type serviceKey struct {
	layout     string
	at         api.Name
	name, root string
}

// InstanceOf decodes an entry as if there were no other items. It returns false if no layout decodes it.
func InstanceOf(e Entry) (in api.Instance, is bool) {
	d := NewDecoder(noItems{}).Decode(e)
	if is = d.instance != nil; is {
		in = *d.instance
		in.Layout = d.service.layout
	}
	return in, is
}

type noItems struct{}

func (noItems) Value(api.Name) []byte { return nil }

func (noItems) Children(api.Name, int) []api.Name { return nil }

// Group returns the services of entries, sorted by name. Their instances are sorted by the names of their entries. A
// stray is an unreadable instance of the first service in its folder, or is left out.
//
// The services share the endpoints and tags of the entries: do not change them.
func Group(all []*Decoded) []api.Service {
	all = slices.SortedFunc(slices.Values(all), func(a, b *Decoded) int { return compareNames(a.Name, b.Name) })
	first := map[api.Name]serviceKey{}
	for _, d := range slices.Backward(all) {
		if !d.IsStray() {
			first[d.Folder()] = d.service
		}
	}
	instances, avoided := map[serviceKey][]api.Instance{}, map[serviceKey]avoidance{}
	for _, d := range all {
		for _, route := range d.avoidedBy {
			if avoided[d.service] == nil {
				avoided[d.service] = avoidance{}
			}
			avoided[d.service][route] = append(avoided[d.service][route], len(instances[d.service]))
		}
		if d.instance != nil {
			instances[d.service] = append(instances[d.service], *d.instance)
		} else if key := cmp.Or(d.service, first[d.Folder()]); d.isPlacedLike(key.layout) {
			instances[key] = append(instances[key], instance{status: api.InstanceUnreadable}.bounded(d.entry))
		}
	}
	for key, a := range avoided {
		a.apply(instances[key])
	}
	return sortedServices(instances)
}

func sortedServices(byKey map[serviceKey][]api.Instance) []api.Service {
	all := make([]api.Service, 0, len(byKey))
	for k, instances := range byKey {
		if k.layout == api.LayoutDubbo || k.layout == api.LayoutDubboApplication {
			instances = onePerAddress(instances)
		}
		all = append(all, api.Service{Name: k.name, Root: k.root, DNSLabel: DNSLabelIn(k.name, k.root), Layout: k.layout, At: k.at, Instances: instances})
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
