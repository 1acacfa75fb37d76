package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// Network connects members through a switch. Each member has its own network, and its cable can be unplugged.
//
// # Idea
//
// Each member has a network namespace, the switch has another one, and each cable is a pair of virtual interfaces. The
// test itself stays outside. Only to start a process or to make a socket, one of its threads enters a member's
// namespace. The process or socket then stays there.
//
// # Invariants
//
// The machine does not see any of this, and nothing is left behind. No namespace has a name. So the kernel removes each
// one, with its interfaces, when the test has closed its descriptors and the processes in it have ended. That happens
// even if the test is killed, because the members are killed with it.
type Network struct {
	t     testing.TB
	hub   *namespace
	sites map[*Member]*site
}

// site is the network of one member.
type site struct {
	*namespace
	// port is the other end of the cable, at the switch.
	port string
	// With deaf or mute, the cable loses everything to or from the member. With lossy, it loses some frames in both
	// directions.
	deaf, mute, lossy bool
}

// The members' addresses and ports.
const (
	siteAddress   = "10.0.0.%d"
	siteClient    = "2379"
	sitePeer      = "2380"
	siteZooKeeper = "2181"
)

// NewNetwork makes n members as NewCluster does, each in its own network namespace. If the system does not permit that,
// the test is skipped, or fails with EnvRequireNetns.
func NewNetwork(t testing.TB, tools Tools, n int, flags ...string) (*Network, *Cluster) {
	t.Helper()
	network, c := &Network{t: t, sites: make(map[*Member]*site)}, &Cluster{}
	t.Cleanup(network.close)
	for i := range n {
		m := &Member{}
		if err := network.join(m, i+1); err != nil {
			skipFor(t, EnvRequireNetns, fmt.Sprintf("no network namespaces: %v; they take root, and ip (apt-get install iproute2)", err))
		}
		c.Members = append(c.Members, m)
	}
	c.form(t, tools, flags)
	return network, c
}

// AddMachine makes one more network at the switch, for clients. It returns a Member that has no server. Start programs
// there with StartBeside, and pass it to Cut and Heal.
func (n *Network) AddMachine() *Member {
	n.t.Helper()
	m := &Member{t: n.t}
	n.must(n.join(m, len(n.sites)+1))
	return m
}

// StartBeside starts a command in the network of a member. The caller waits for its end.
func StartBeside(m *Member, cmd *exec.Cmd) error { return m.at().start(cmd) }

// join makes the namespace and the cable of the member with this number, and sets its addresses. The first call also
// makes the switch.
func (n *Network) join(m *Member, number int) error {
	if n.hub == nil {
		if err := n.addHub(); err != nil {
			return err
		}
	}
	space, err := newNamespace()
	if err != nil {
		return err
	}
	s := &site{namespace: space, port: fmt.Sprintf("port%d", number)}
	n.sites[m] = s
	address := fmt.Sprintf(siteAddress, number)
	m.place = s
	m.Client, m.Peer = net.JoinHostPort(address, siteClient), net.JoinHostPort(address, sitePeer)
	m.ZooKeeper = net.JoinHostPort(address, siteZooKeeper)
	if err := n.hub.ip("link add "+s.port+" type veth peer name eth0 netns "+space.path(), "link set "+s.port+" master hub up"); err != nil {
		return err
	}
	return space.ip("address add "+address+"/24 dev eth0", "link set lo up", "link set eth0 up")
}

// addHub makes the switch.
func (n *Network) addHub() (err error) {
	if n.hub, err = newNamespace(); err != nil {
		return err
	}
	return n.hub.ip("link add hub type bridge", "link set hub up")
}

// close closes the descriptors of all namespaces.
func (n *Network) close() {
	if n.hub != nil {
		n.hub.close()
	}
	for _, s := range n.sites {
		s.close()
	}
}

// Cut unplugs a member's cable, so it and the other members lose each other's frames. Processes on its machine still
// reach it.
func (n *Network) Cut(m *Member) {
	n.t.Helper()
	n.set(m, "down")
}

// Deafen makes a member's cable lose everything that is sent to the member. What the member sends still arrives.
func (n *Network) Deafen(m *Member) {
	n.t.Helper()
	n.sites[m].deaf = true
	n.must(n.hub.run("tc", "qdisc replace dev "+n.sites[m].port+loseAll))
}

// Mute makes a member's cable lose everything that the member sends. What is sent to it still arrives.
func (n *Network) Mute(m *Member) {
	n.t.Helper()
	n.sites[m].mute = true
	n.must(n.sites[m].run("tc", "qdisc replace dev eth0"+loseAll))
}

// loseAll is a queue without room.
const loseAll = " root pfifo limit 0"

// Lose makes a member's cable lose this percentage of the frames, in both directions.
func (n *Network) Lose(m *Member, percent int) {
	n.t.Helper()
	n.sites[m].lossy = true
	n.must(n.hub.lose(n.sites[m].port, percent))
}

// lose makes a port of the switch lose frames. The nftables table has the name of the port.
func (s *namespace) lose(port string, percent int) error {
	drop := fmt.Sprintf(" %s numgen random mod 100 < %d drop", port, percent)
	return s.run("nft", "add table bridge "+port, "add chain bridge "+port+" loss { type filter hook forward priority 0 ; }",
		"add rule bridge "+port+" loss iifname"+drop, "add rule bridge "+port+" loss oifname"+drop)
}

// TryLoss returns why Network.Lose would fail on this machine, or nil.
func TryLoss() error {
	s, err := newNamespace()
	if err != nil {
		return err
	}
	defer s.close()
	return s.lose("port1", 1)
}

// Heal plugs a member's cable in and ends all its losses.
func (n *Network) Heal(m *Member) {
	n.t.Helper()
	s := n.sites[m]
	if s.deaf {
		n.must(n.hub.run("tc", "qdisc del dev "+s.port+" root"))
	}
	if s.mute {
		n.must(s.run("tc", "qdisc del dev eth0 root"))
	}
	if s.lossy {
		n.must(n.hub.run("nft", "delete table bridge "+s.port))
	}
	s.deaf, s.mute, s.lossy = false, false, false
	n.set(m, "up")
}

func (n *Network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// set sets the state of a member's port at the switch.
func (n *Network) set(m *Member, state string) {
	n.t.Helper()
	n.must(n.hub.ip("link set " + n.sites[m].port + " " + state))
}

// namespace is a network namespace without a name. It exists as long as its file is open or a process is in it.
type namespace struct {
	// home is the namespace of the test, and inside the new one.
	home, inside *os.File
}

// newNamespace makes an empty namespace.
func newNamespace() (*namespace, error) {
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	s := &namespace{home: home}
	err = s.away(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() (err error) {
		s.inside, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	if err != nil {
		s.close()
		return nil, fmt.Errorf("make a network namespace: %w", err)
	}
	return s, nil
}

// within runs fn in the namespace. fn must not start goroutines that need the namespace.
func (s *namespace) within(fn func() error) error {
	return s.away(func() error { return unix.Setns(int(s.inside.Fd()), unix.CLONE_NEWNET) }, fn)
}

// away runs fn on a thread that leave has moved to another namespace, and moves the thread back. A thread that cannot
// return stays locked, so nothing else runs on it, and it ends with its goroutine.
func (s *namespace) away(leave, fn func() error) error {
	runtime.LockOSThread()
	if err := leave(); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	err := fn()
	if back := unix.Setns(int(s.home.Fd()), unix.CLONE_NEWNET); back != nil {
		return errors.Join(err, fmt.Errorf("return to the network of the machine: %w", back))
	}
	runtime.UnlockOSThread()
	return err
}

// path returns a path to the namespace for other processes, valid while the test runs.
func (s *namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), s.inside.Fd()) }

// ip runs the tool of that name in the namespace, once for each line of arguments, until one fails.
func (s *namespace) ip(lines ...string) error { return s.run("ip", lines...) }

// run runs a tool in the namespace, once for each line of arguments, until one fails.
func (s *namespace) run(tool string, lines ...string) error {
	for _, line := range lines {
		err := s.within(func() error {
			out, err := exec.Command(tool, strings.Fields(line)...).CombinedOutput()
			if err != nil {
				return fmt.Errorf("%s %s: %w: %s", tool, line, err, out)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// start implements place. The process is killed when the thread that has started it ends. That is at the end of the
// test: Go ends a thread earlier only if its goroutine has ended with the thread locked.
func (s *namespace) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return s.within(cmd.Start)
}

// dial implements place. The address is numeric, so there is no look-up, and this goroutine makes the socket.
func (s *namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = s.within(func() error {
		var d net.Dialer
		conn, err = d.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

func (s *namespace) close() {
	_ = s.home.Close()
	_ = s.inside.Close() // an error if there is none
}
