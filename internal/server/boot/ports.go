package boot

import (
	"fmt"
	"log/slog"

	"github.com/okapi-kv/okapi/internal/server/certs"
	"github.com/okapi-kv/okapi/internal/server/listen"
)

// tryPorts checks the ports of a new member, before it agrees with others to found a cluster. The new cluster needs
// each founder that has agreed. So a member whose port is in use must fail before it agrees.
func (m *startingMember) tryPorts() error {
	if m.lock != nil && !m.pending {
		return nil
	}
	return m.checkPortsAndFiles()
}

// checkPortsAndFiles returns an error if a port cannot be opened, or if a TLS or JAAS file cannot be read.
// Each step that moves or replaces data calls it first, so that such a start leaves the directory as it was.
func (m *startingMember) checkPortsAndFiles() error {
	if _, err := certs.ForPeers(m.Config, slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	if _, err := certs.ForFollowedEtcd(&m.Config); err != nil {
		return err
	}
	err := m.openPorts()
	m.Ports.Close()
	m.Ports = listen.Ports{}
	return err
}

// listen opens all ports, and reads the files that they need. It runs before anything is written, so that a port in use
// stops the start without harm.
func (m *startingMember) listen() error {
	err := m.openPorts()
	for _, busy := range m.Ports.Busy {
		m.Log.Warn("this member runs without one of its ports for metrics", "error", m.Config.RenameFlags(busy.Error()))
	}
	return err
}

func (m *startingMember) openPorts() (err error) {
	if m.TLS.Etcd, err = certs.ForEtcd(m.Config, m.Log); err != nil {
		return err
	}
	if m.TLS.ZooKeeper, err = certs.ForZooKeeper(m.Config, m.Log); err != nil {
		return err
	}
	if m.Accounts, err = m.Config.ZooKeeperJAAS().Read(); err != nil {
		return fmt.Errorf("--zookeeper-jaas-file: %w", err)
	}
	m.Ports, err = m.Network.OpenPorts(m.Config, m.TLS.Etcd)
	return err
}
