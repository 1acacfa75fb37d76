package services

import (
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// Entry is a znode or key that may describe an instance of a service.
type Entry struct {
	Name  api.Name
	Value []byte
	// Owner is the session or lease with which the entry ends; 0 for none.
	Owner int64
	// HasTTL says that the entry is a TTL node, which expires without an owner.
	HasTTL bool
	// Since is when the entry was created; zero if it is not known.
	Since time.Time
	// CreateRevision and ModRevision are etcd's counters; 0 if the entry has none.
	CreateRevision, ModRevision int64
}

// EntryOf returns an item as an Entry.
func EntryOf(it *state.Item) Entry {
	return Entry{
		Name: api.NameOf(it.Name, it.Node), Value: it.Data, Owner: it.Owner, HasTTL: it.TTLMS > 0, Since: api.Stamp(it.CreatedMS),
		CreateRevision: it.Create, ModRevision: it.Revision,
	}
}

// Source reads other items on which an instance depends, such as the rules that disable it.
type Source interface {
	// Value returns the value of an item; nil if there is none.
	Value(item api.Name) []byte
	// Children returns the whole names of the first items directly in a folder, in byte order.
	Children(folder api.Name, limit int) []api.Name
}

// Decoder decodes the entries of one state. It is not safe for concurrent use.
type Decoder struct {
	source Source
	rules  map[api.Name]*dubboRules
}

// NewDecoder returns a decoder. It may cache what it reads from source, so make a new one for a new state.
func NewDecoder(source Source) *Decoder {
	return &Decoder{source: source, rules: map[api.Name]*dubboRules{}}
}

// valueBytesMax is the size of the largest value that is decoded. A larger one is unreadable. go-micro has the largest
// values: they describe each method of the service.
const valueBytesMax = 256 << 10

// Decode finds the first layout that decodes an entry. If there is none, the entry is an unreadable instance if its
// place proves a layout, and a stray otherwise. The result refers to the entry's value.
func (dec *Decoder) Decode(from Entry) *Decoded {
	d := &Decoded{entry: newEntry(&from)}
	d.decoder = dec
	defer func() { d.decoder = nil }()
	d.isConsulLock = d.hasConsulHolder()
	for _, l := range layouts {
		p, is := l.place(d.entry)
		if is && len(d.Value) <= valueBytesMax {
			if in, ok := l.decode(d.entry); ok {
				d.service, d.instance = l.serviceAt(d.entry, p.named(in.service)), new(in.bounded(d.entry))
				d.avoidedBy, d.handles, d.protocol = in.avoidedBy, in.handles, in.protocol
				break
			}
		}
		if is && p.certain && d.IsStray() && d.mayBeDamaged() {
			d.service = l.serviceAt(d.entry, p)
		}
	}
	return d
}

// Decoded is an entry with the result of decoding it. It never changes. It is valid as long as the entry and its Inputs
// stay the same.
type Decoded struct {
	*entry
	service            serviceKey    // zero for a stray
	instance           *api.Instance // nil if no layout decodes the entry
	avoidedBy, handles []string      // see instance
	protocol           string        // see instance
	Forms
}

// IsStray reports whether the entry names no service. Group shows it as unreadable if its folder has a service.
func (d *Decoded) IsStray() bool { return d.service.layout == "" }

// Folder returns the znode or key prefix that directly contains the entry.
func (d *Decoded) Folder() api.Name { return d.nameAt(d.folder) }

// Root returns the api.Service.Root of the entry.
func (d *Decoded) Root() string { return d.service.root }

// Names returns the service names whose lists depend on the entry. Its own is the first.
func (d *Decoded) Names() []string {
	switch {
	case d.IsStray():
		return nil
	case d.service.layout != api.LayoutPatroni && d.instance != nil && d.instance.Alias != "":
		return []string{d.service.name, d.instance.Alias}
	}
	return append([]string{d.service.name}, RoleNames(d.service.layout, d.service.name)...)
}

// Handles returns the Handles of the entry's Record.
func (d *Decoded) Handles() []string { return d.handles }

// Protocol returns the Protocol of the entry's Record. It is empty for other layouts.
func (d *Decoded) Protocol() string { return d.protocol }

// Inputs returns the items and folders that decoding has asked the Source for. They need not exist.
func (d *Decoded) Inputs() []api.Name { return d.inputs }

// VisibleWith returns the entry as a caller sees it, who may read the entry and the items that mayRead accepts. If its
// address is in an item that the caller may not read, the instance is unreadable.
func (d *Decoded) VisibleWith(mayRead func(api.Name) bool) *Decoded {
	if d.instance == nil || d.companion == nil || mayRead(*d.companion) {
		return d
	}
	return &Decoded{entry: d.entry, service: d.service}
}

// IsOff reports whether the entry is an instance that is not up, or that a route avoids.
func (d *Decoded) IsOff() bool {
	return d.instance != nil && (d.instance.Status != api.InstanceUp || len(d.avoidedBy) > 0)
}
