package services

import (
	"cmp"
	"maps"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// AsRecord returns an instance of any layout as a Record. in is the instance of the entry in a list. Another layout has
// no ID, and the first endpoint with a port; without one, its Port is 0.
func (d *Decoded) AsRecord(in *api.Instance) Record {
	r, is := ParseRecord(d.Value)
	if !is {
		r = foreignRecord(in)
	}
	r.Name, r.Status, r.Weight = d.service.name, in.Status, cmp.Or(in.Weight, WeightNormal)
	return r
}

// Record returns the record of an entry that has a Protocol. It is the same in each list, so its forms can stay with
// the entry.
func (d *Decoded) Record() Record { return d.AsRecord(d.instance) }

func foreignRecord(in *api.Instance) Record {
	r := Record{Zone: in.Zone, RegisteredMS: max(in.Since.UnixMilli(), 0), Metadata: map[string]string{}}
	if in.Owner == "" {
		r.ServiceType = Permanent
	}
	if maps.Copy(r.Metadata, in.Tags); in.Version != "" {
		r.Metadata["version"] = in.Version
	}
	for _, text := range in.Endpoints {
		if e, ok := ParseEndpoint(text); ok && e.Port != 0 {
			if r.Host, r.Port = e.Host, int(e.Port); e.Scheme != "" {
				r.Metadata["scheme"], r.Metadata["secure"] = e.Scheme, strconv.FormatBool(e.Scheme == "https")
			}
			break
		}
	}
	return r
}
