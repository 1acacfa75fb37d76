package boot

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/interop/zkclient"
	"github.com/okapi-kv/okapi/internal/interop/zkfile"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/netaddr"
)

// requireStopped returns an error if a server of the ZooKeeper whose files are to be read still runs. Its later writes
// would be missing. It looks for open files as well as for used ports, because a ZooKeeper in another container has
// ports of its own.
func requireStopped(cfg config.Config, from config.Backup) error {
	if name := zkfile.OpenForWriting(from.Path, from.ZooKeeperLogDir); name != "" {
		return fmt.Errorf("the ZooKeeper seems to run, because a process has %s open to write to it: "+
			"stop all servers of the ensemble, then import their data", name)
	}
	open, err := listen.Network{}.OpenAddresses("listen-zookeeper", slices.Concat(cfg.ListenZooKeeper, cfg.ListenSecureZooKeeper))
	for _, l := range open {
		_ = l.Close() // No client was served.
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("the ZooKeeper seems to run: stop all servers of the ensemble, then import their data: %w", err)
	}
	if running := runningZooKeepers(&cfg); len(running) > 0 {
		return fmt.Errorf("a ZooKeeper still answers at %s, so later writes of its clients would be missing: "+
			"stop all servers of the ensemble first, then import their data", strings.Join(running, " and "))
	}
	return nil
}

// runningTimeout is the time limit for finding out whether the other servers of an ensemble run.
const runningTimeout = time.Second

// runningZooKeepers returns the addresses at which other servers of an ensemble answer as ZooKeepers, with the name of
// the server after each. Those that are okapi already do not count. All are asked at once.
//
// Each ZooKeeper of an ensemble listens at the port for elections, and okapi does not. The port for the quorum does not
// tell them apart: the leader of a ZooKeeper listens there, and so does each okapi.
func runningZooKeepers(cfg *config.Config) (running []string) {
	deadline := time.Now().Add(runningTimeout)
	var mu sync.Mutex
	var asked errgroup.Group
	ask := func(name, address string, answers func(net.Conn) bool) {
		asked.Go(func() error {
			conn, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", address)
			if err != nil {
				return nil // Nothing runs there.
			}
			defer conn.Close()
			if err := conn.SetDeadline(deadline); err == nil && answers(conn) {
				mu.Lock()
				defer mu.Unlock()
				running = append(running, fmt.Sprintf("%s (%s)", address, name))
			}
			return nil
		})
	}
	for _, other := range cfg.InitialCluster {
		if other.Name == cfg.Name {
			continue
		}
		number, _ := strconv.ParseUint(strings.TrimPrefix(other.Name, "server."), 10, 32) // No server has the number 0.
		if address := clientAddress(cfg, other, number); address != "" {
			ask(other.Name, address, isZooKeeper)
		}
		for _, address := range listen.HostPorts(other.PeerURLs) {
			if port := config.ElectionPort(cfg, number); port != 0 {
				host, _, _ := net.SplitHostPort(address) // Validation has accepted it.
				ask(other.Name, net.JoinHostPort(host, strconv.Itoa(int(port))), isSilent)
			}
		}
	}
	_ = asked.Wait() // No part returns an error.
	slices.Sort(running)
	return running
}

// clientAddress returns where clients reach another server. If the file does not say that, the server is assumed to
// have the same client port as this one.
func clientAddress(cfg *config.Config, other config.Member, number uint64) string {
	address := config.ZooKeeperClientAddresses(cfg)[number]
	if address != "" || len(cfg.ListenZooKeeper) == 0 || len(other.PeerURLs) == 0 {
		return address
	}
	host, _, _ := net.SplitHostPort(config.HostPort(other.PeerURLs[0]))
	_, port, _ := net.SplitHostPort(cfg.ListenZooKeeper[0])
	return netaddr.ClientAddress(host, port)
}

// isZooKeeper reports whether a port for clients belongs to a ZooKeeper that serves. okapi names itself in its version.
func isZooKeeper(conn net.Conn) bool {
	answer, _ := zkclient.Word(conn, "srvr", 1<<10) // A part of the answer is enough.
	version, _, _ := strings.Cut(answer, "\n")
	return strings.HasPrefix(version, "Zookeeper version: ") && !strings.Contains(version, "okapi")
}

// isSilent reports whether the program at a port waits for a message, as a ZooKeeper does at the port for elections. A
// proxy that finds nothing behind it closes the connection.
func isSilent(conn net.Conn) bool {
	_, err := conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}
