package server

import (
	"github.com/okapi-kv/okapi/internal/server/host"
	"github.com/okapi-kv/okapi/internal/support/budget"
)

const (
	// filesKept is the number of open files that connections of clients never take. The log, snapshots, backups and
	// links to other members need them. etcd keeps 150.
	filesKept = 128
	// filesLow is the limit of open files below which a warning is logged.
	filesLow = 4096
	// Connections at the port for members that have not finished the handshake may use one handshakesPart-th of the
	// files, but at least handshakesMin and at most handshakesMax.
	handshakesPart, handshakesMin, handshakesMax = 16, 64, 4096
)

// makeBudget sets the limits for all clients of this member. They follow from the limit of open files, which Go has
// raised as far as the system allows.
func (m *member) makeBudget() {
	files := host.MaxFiles()
	if files >= 0 && files < filesLow {
		m.Log.Warn("the limit of open files of this process is low, so it refuses clients early: raise it (LimitNOFILE= of systemd, ulimit -n)",
			"files", files, "connections", connectionsFor(files))
	}
	m.budget = budget.New(budget.Options{Connections: connectionsFor(files)})
}

// connectionsFor returns the limit of client connections for a limit of open files. A negative number of files stands
// for no limit, and so does the result 0.
func connectionsFor(files int64) int {
	if files < 0 {
		return 0
	}
	return int(max(files-filesKept-int64(handshakesFor(files)), files/4))
}

// handshakesFor returns the limit of unfinished handshakes at the port for members, for a limit of open files.
func handshakesFor(files int64) int {
	if files < 0 {
		return handshakesMax
	}
	return int(min(max(files/handshakesPart, handshakesMin), handshakesMax))
}
