package services

import (
	"cmp"
	"math"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Nacos has what a client of Nacos has registered, where the common fields of a Record cannot hold it. If the status
// or weight of the Record differs from what follows from these, it was set through okapi's own API.
type Nacos struct {
	InstanceID string  `json:"instanceId,omitempty"`
	IP         string  `json:"ip"` // in the client's spelling
	Weight     float64 `json:"weight"`
	Healthy    bool    `json:"healthy"`
	Enabled    bool    `json:"enabled"`
	// Override has what an operator has set.
	Override struct {
		Weight  *float64 `json:"weight,omitempty"`
		Enabled *bool    `json:"enabled,omitempty"`
	} `json:"override,omitzero"`
	// Connection is the gRPC connection with which the instance ends; empty for none.
	Connection string `json:"connection,omitempty"`
}

// OverrideEnabled drains an instance, or enables it. After a drain has ended, the client decides again.
func (n *Nacos) OverrideEnabled(enabled bool) {
	if n.Override.Enabled = &enabled; enabled && n.Enabled {
		n.Override.Enabled = nil
	}
}

// IsEnabled returns Enabled, or its override.
func (n *Nacos) IsEnabled() bool { return *cmp.Or(n.Override.Enabled, &n.Enabled) }

// ShownWeight returns Weight, or its override.
func (n *Nacos) ShownWeight() float64 { return *cmp.Or(n.Override.Weight, &n.Weight) }

// Status returns the status for the Record.
func (n *Nacos) Status() string {
	if n.Healthy && (!n.IsEnabled() || n.ShownWeight() == 0) {
		return api.InstanceDraining
	}
	return downIf(!n.Healthy)
}

// CommonWeight returns the weight for the Record.
func (n *Nacos) CommonWeight() int {
	return int(min(max(math.Round(n.ShownWeight()*WeightNormal), 1), weightMax))
}

// NacosFields returns a copy of r.Nacos. If an older member has dropped that, it has the defaults.
func (r Record) NacosFields() Nacos {
	return *cmp.Or(r.Nacos, &Nacos{IP: r.Host, Weight: 1, Healthy: true, Enabled: true})
}

// WithNacos returns the record with new Nacos fields. Clients repeat theirs at each reconnect, so the status and weight
// follow only a change.
func (r Record) WithNacos(next Nacos) Record {
	old := r.NacosFields()
	if next.Status() != old.Status() {
		r.Status = next.Status()
	}
	if next.CommonWeight() != old.CommonWeight() {
		r.Weight = next.CommonWeight()
	}
	r.Nacos, r.Enabled = &next, r.Status == api.InstanceUp
	return r
}
