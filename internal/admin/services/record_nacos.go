package services

import (
	"math"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Nacos has what a client of Nacos has registered, where the common fields of a Record cannot hold it. If the status
// or weight of the Record differs from what follows from these, an operator has set it.
type Nacos struct {
	InstanceID string  `json:"instanceId,omitempty"`
	IP         string  `json:"ip"` // in the client's spelling
	Weight     float64 `json:"weight"`
	Healthy    bool    `json:"healthy"`
	Enabled    bool    `json:"enabled"`
	// Connection is the gRPC connection with which the instance ends; empty for none.
	Connection string `json:"connection,omitempty"`
}

// Status returns the status for the Record.
func (n *Nacos) Status() string {
	if n.Healthy && (!n.Enabled || n.Weight == 0) {
		return api.InstanceDraining
	}
	return downIf(!n.Healthy)
}

// CommonWeight returns the weight for the Record.
func (n *Nacos) CommonWeight() int {
	return int(min(max(math.Round(n.Weight*WeightNormal), 1), weightMax))
}
