package server

import (
	"errors"

	"github.com/okapi-kv/okapi/internal/cluster"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// errRenumbered says that this server has changed its number in its data, and has to start again.
var errRenumbered = errors.New("the cluster of this server had another number for it")

// renumber changes the number of this server in its data to the one in its configuration. A server that was started
// without a list has the number 1. The cluster has no other member, and keeps its data.
func (m *member) renumber(machine *state.Machine, self state.Member) error {
	number, is := serverNumber(m.cfg.Name)
	if !is || number == self.Number {
		return nil
	}
	if err := m.checkPortsAndFiles(); err != nil {
		return err
	}
	self.Number = number
	state.ContinueAlone(machine, self)
	former, err := m.replaceData(machine, newIdentity(m.cfg, cluster.ClusterID([]uint64{self.ID}), self.ID))
	if err != nil {
		return err
	}
	m.log.Info("this server has its data under its new number now; if nothing is missing, delete the former ones", "server", m.cfg.Name, "former_data", former)
	return errRenumbered
}
