package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// serverCommands are the three ways to run a member.
var serverCommands = []string{"serve", "etcd", "zookeeper"}

// site is a set of machines in a simulation, with the things that an operator does to them.
type site struct {
	t        *testing.T
	command  string
	machines []*machine
	env      []string // variables of all members
	// acknowledged has the keys of all writes that have succeeded.
	acknowledged []string
}

// machine runs one member. Its disk is a folder, which can be lost, copied and swapped.
type machine struct {
	*seeker
	observers       string // for --listen-zookeeper-observers
	site            *site
	number          int
	disk, zooKeeper string
	list            []*machine // the members in its flags
	observer        bool
	err             error // with which its last process has ended
	// logDisk is the dataLogDir, if there is one.
	logDisk string
}

// newSite returns machines that each have all of them in their flags.
func newSite(t *testing.T, command string, size int) *site {
	s := &site{t: t, command: command, machines: make([]*machine, size)}
	for i := range s.machines {
		s.machines[i] = &machine{
			seeker: seek(t, "", "127.0.0.1"), site: s, number: i + 1, disk: t.TempDir(), zooKeeper: freeAddress(t), list: s.machines,
		}
	}
	t.Cleanup(func() {
		for _, m := range s.machines {
			if t.Failed() && m.log != nil {
				t.Logf("%v ended with %v. Its last log:\n%s", m, m.err, m.log)
			}
		}
	})
	return s
}

// forEachCommand runs a test on three machines, once for each command. A slice has one of the commands.
func forEachCommand(t *testing.T, test func(s *site, a, b, c *machine)) {
	t.Parallel()
	for _, command := range effort.OneOf(t, serverCommands) {
		t.Run(command, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := newSite(t, command, 3)
				test(s, s.machines[0], s.machines[1], s.machines[2])
			})
		})
	}
}

// serve starts machines, and waits until each serves.
func (s *site) serve(machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		m.up()
	}
	for _, m := range machines {
		m.awaitKeys()
	}
}

func (s *site) down(machines ...*machine) {
	for _, m := range machines {
		if m.runs() {
			m.err = m.stop()
		}
	}
}

// grow adds the other machines to the cluster of the first, one after the other. As with kubeadm, the flags of each
// name only itself and those before it.
func (s *site) grow() {
	s.t.Helper()
	for _, m := range s.machines[1:] {
		s.machines[0].add(m)
		m.list = s.machines[:m.number]
		s.serve(m)
	}
}

// watch fails the test if a member serves without an acknowledged write during some time.
func (s *site) watch(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		for _, m := range s.machines {
			if keys, serves := m.keys(); serves {
				m.requireAcknowledged(keys)
			}
		}
	}
}

func (m *machine) String() string { return fmt.Sprintf("n%d", m.number) }

// config returns the configuration as the command reads it. more has environment variables.
func (m *machine) config(more ...string) (cfg config.Config) {
	t, env := m.site.t, append(slices.Concat(m.site.env, more), "OKAPI_ELECTION_TIMEOUT=1000", "OKAPI_INITIAL_CLUSTER_WAIT=2s", "OKAPI_BCRYPT_COST=4")
	var list, observers []string
	file := fmt.Sprintf("dataDir=%s\nadmin.enableServer=false\nstandaloneEnabled=%t\nclientPort=%s\n", m.disk, m.list == nil, m.zooKeeper[len("127.0.0.1:"):])
	for _, o := range m.list {
		role := "participant"
		if o.observer {
			role, observers = "observer", append(observers, o.String())
		}
		list, file = append(list, fmt.Sprintf("%v=http://%s", o, o.peer)), file+fmt.Sprintf("server.%d=%s:1:%s\n", o.number, o.peer, role)
	}
	flags := map[string]string{
		"name": m.String(), "data-dir": m.disk, "listen-client-urls": "http://" + m.client, "advertise-client-urls": "http://" + m.client,
		"listen-peer-urls": "http://" + m.peer, "initial-advertise-peer-urls": "http://" + m.peer, "initial-cluster": strings.Join(list, ","),
	}
	if len(observers) > 0 && m.site.command != "zookeeper" {
		env = append(env, "OKAPI_INITIAL_OBSERVERS="+strings.Join(observers, ","))
	}
	var err error
	switch m.site.command {
	case "serve":
		flags["listen-zookeeper"], flags["listen-zookeeper-observers"] = m.zooKeeper, m.observers
		cfg, err = config.Load(config.Inputs{Flags: flags, Environment: config.Variables(env), ReadFile: os.ReadFile})
	case "etcd":
		args := []string{"--strict-reconfig-check=false"}
		for name, value := range flags {
			args = append(args, "--"+name+"="+value)
		}
		cfg, err = config.LoadEtcd(args, env, os.ReadFile)
	case "zookeeper":
		if m.logDisk != "" {
			file += "dataLogDir=" + m.logDisk + "\n"
		}
		writeFile(t, filepath.Join(m.disk, "zoo.cfg"), []byte(file))
		writeFile(t, filepath.Join(m.disk, "myid"), fmt.Append(nil, m.number))
		cfg, err = config.LoadZooKeeper(filepath.Join(m.disk, "zoo.cfg"), append(env, "OKAPI_LISTEN_CLIENT_URLS=http://"+m.client), os.ReadFile)
	}
	must(t, err)
	return cfg
}

// folder returns the folder with okapi's files.
func (m *machine) folder() string {
	cfg := m.config()
	return config.DataFolder(&cfg)
}

// up starts the member, unless it runs. more has environment variables.
func (m *machine) up(more ...string) {
	if !m.runs() {
		m.err = nil
		m.run(m.site.t, m.config(more...))
	}
}

// alone starts the member with only itself in its flags, and waits until it serves.
func (m *machine) alone() {
	m.list = []*machine{m}
	m.site.serve(m)
}

func (m *machine) force() { m.up("OKAPI_FORCE_NEW_CLUSTER=true") }

func (m *machine) runs() bool {
	select {
	case err, first := <-m.ended:
		if first {
			m.err = err
		}
		return false
	default:
		return m.ended != nil
	}
}

// awaitEnd waits until the member has stopped by itself, with an error that has a text.
func (m *machine) awaitEnd(text string) {
	m.site.t.Helper()
	waittest.Until(m.site.t, m.String()+" stops", func() bool { return !m.runs() })
	if m.err == nil || !strings.Contains(m.err.Error(), text) {
		m.site.t.Fatalf("%v has ended with %v, want %q", m, m.err, text)
	}
}

// request calls the member as an etcd client. Only on the simulated network, which has no delay, can the time be short.
func (m *machine) request(call func(context.Context, pb.KVClient) error) bool {
	if !m.runs() {
		return false
	}
	conn := dialEtcd(m.site.t, m.client)
	defer conn.Close()
	timeout := 20 * time.Millisecond
	if simulationOf(m.site.t) == nil {
		timeout = waittest.Deadline
	}
	ctx, cancel := context.WithTimeout(m.site.t.Context(), timeout)
	defer cancel()
	return call(ctx, pb.NewKVClient(conn)) == nil
}

// keys returns the keys of a linearizable read, and whether the member has answered.
func (m *machine) keys() (keys []string, serves bool) {
	serves = m.request(func(ctx context.Context, kv pb.KVClient) error {
		got, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
		for _, one := range got.GetKvs() {
			keys = append(keys, string(one.GetKey()))
		}
		return err
	})
	return keys, serves
}

// awaitKeys waits until the member serves, and returns its keys.
func (m *machine) awaitKeys() (keys []string) {
	m.site.t.Helper()
	waittest.Until(m.site.t, m.String()+" serves", func() (serves bool) {
		if !m.runs() {
			m.site.t.Fatalf("%v has ended: %v", m, m.err)
		}
		if keys, serves = m.keys(); !serves {
			time.Sleep(200 * time.Millisecond) // A new connection costs more real time than this.
		}
		return serves
	})
	return keys
}

func (m *machine) requireAcknowledged(keys []string) {
	m.site.t.Helper()
	for _, key := range m.site.acknowledged {
		if !slices.Contains(keys, key) {
			m.site.t.Fatalf("%v serves %q, without the acknowledged key %s", m, keys, key)
		}
	}
}

// servesAll waits until the member serves, and fails the test unless it has all acknowledged writes.
func (m *machine) servesAll() {
	m.site.t.Helper()
	m.requireAcknowledged(m.awaitKeys())
}

func (m *machine) put(key string) {
	m.site.t.Helper()
	waittest.Until(m.site.t, m.String()+" takes a write", func() bool {
		return m.request(func(ctx context.Context, kv pb.KVClient) error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key)})
			return err
		})
	})
}

// smallSnapshots is the setting with which fillLog causes a snapshot.
const smallSnapshots = "OKAPI_SNAPSHOT_BYTES=1MiB"

// fillLog tries to write large values, and gives the member time for a snapshot.
func (m *machine) fillLog() {
	for range 3 {
		m.request(func(ctx context.Context, kv pb.KVClient) error {
			_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 600<<10)})
			return err
		})
	}
	time.Sleep(2 * time.Second)
}

// forget ends the history of a key. All members then write a snapshot, and drop the log before it.
func (m *machine) forget(key string) {
	t := m.site.t
	response, err := httpClient(t).Post("http://"+m.client+"/okapi/v1/forget", "application/json", strings.NewReader(`{"name":"key:`+key+`"}`))
	must(t, err)
	defer response.Body.Close()
	if answer, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		t.Fatalf("forget: %s", answer)
	}
	time.Sleep(3 * time.Second)
}

// write writes a key that all members must have from now on.
func (m *machine) write() {
	m.site.t.Helper()
	key := fmt.Sprint("k", len(m.site.acknowledged))
	m.put(key)
	m.site.acknowledged = append(m.site.acknowledged, key)
}

// add adds a voter to the cluster of this member.
func (m *machine) add(other *machine) {
	t := m.site.t
	conn := dialEtcd(t, m.client)
	defer conn.Close()
	waittest.Until(t, "a member is added", func() bool {
		_, err := pb.NewClusterClient(conn).MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{"http://" + other.peer}})
		return err == nil
	})
}

// remove removes another member from the cluster of this one.
func (m *machine) remove(other *machine) {
	t := m.site.t
	conn := dialEtcd(t, m.client)
	defer conn.Close()
	waittest.Until(t, "a member is removed", func() bool {
		_, err := pb.NewClusterClient(conn).MemberRemove(t.Context(), &pb.MemberRemoveRequest{ID: begun(t, other.folder()).MemberID})
		return err == nil
	})
}

// copyDisk returns a copy of the disk. If the member runs, that is like a snapshot of its volume.
func (m *machine) copyDisk() string {
	synctest.Wait()
	to := m.site.t.TempDir()
	must(m.site.t, os.CopyFS(to, os.DirFS(m.disk)))
	return to
}

// mount stops the member, and gives it another disk.
func (m *machine) mount(disk string) {
	m.site.down(m)
	m.disk = disk
}

func (m *machine) loseDisk() { m.mount(m.site.t.TempDir()) }

// restore gives the member a new disk with a backup.
func (m *machine) restore(backup string) {
	m.loseDisk()
	must(m.site.t, boot.Restore(m.config(), config.Backup{Path: backup}, io.Discard))
}

// takeOver gives the member a new disk with the data of a peer. okapi etcd finds a database. The other commands get the
// directory that an import in place leaves.
func (m *machine) takeOver(database string) {
	if m.site.command == "etcd" {
		m.loseDisk()
		must(m.site.t, os.MkdirAll(filepath.Join(m.disk, "member/snap"), 0o700), os.Link(database, filepath.Join(m.disk, "member/snap/db")))
		return
	}
	m.importInPlace(database)
}

func (m *machine) importInPlace(backup string) {
	m.restore(backup)
	d := cluster.Directory{FS: vfs.OS(), Path: m.folder()}
	origin, err := d.LoadOrigin()
	origin.Kind = cluster.OriginTakenOver
	must(m.site.t, err, d.SaveOrigin(origin))
}

// lead makes the member the leader.
func (m *machine) lead() { moveLeader(m.site.t, m.seeker, m.site.seekers()) }

func (s *site) seekers() (all []*seeker) {
	for _, m := range s.machines {
		all = append(all, m.seeker)
	}
	return all
}
