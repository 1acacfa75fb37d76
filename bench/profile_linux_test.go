package bench

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

var profileFile = flag.String("profile.file", "", "where TestProfile writes the profile that the compiler optimises after")

const (
	profileRounds   = 4
	profileRequests = 40_000
	profileConns    = 100
	profileCallers  = 1000 // of etcd's API, ten on a connection
	profileDepth    = 10   // requests of a ZooKeeper client under way
)

// TestProfile records the processor profile of three members under load from clients of both protocols. The compiler
// uses it. It is the sum of all members, so it has the work of leaders and followers.
func TestProfile(t *testing.T) {
	wanted(t)
	if *profileFile == "" {
		t.Skip("no -profile.file to write to")
	}
	members, stop := startProfiled(t, buildProfiled(t))
	zkLoad{t: t, members: members[:1], conns: 1, depth: 100, total: parents + 1}.run(parent)
	for round := range profileRounds {
		t.Logf("profile: round %d of %d", round+1, profileRounds)
		profileRound(t, members, round)
	}
	merge := append([]string{"tool", "pprof", "-proto", "-output", *profileFile}, stop()...)
	if out, err := exec.Command("go", merge...).CombinedOutput(); err != nil {
		t.Fatalf("merge profiles: %v\n%s", err, out)
	}
}

// buildProfiled builds an okapi that records its processor profile.
func buildProfiled(t *testing.T) string {
	return buildIn(t, "..", "./cmd/okapi", "-trimpath", "-tags=profile")
}

// startProfiled starts three members of a binary from buildProfiled. stop ends their profiles, and returns the files.
func startProfiled(t *testing.T, binary string) (members []*member, stop func() []string) {
	profiles := filepath.Join(t.TempDir(), "cpu")
	members, initial := newMembers(t, compareMembers)
	for i, m := range members {
		t.Setenv("OKAPI_CPU_PROFILE", fmt.Sprint(profiles, i))
		m.start(binary, slices.Concat([]string{"serve", "--listen-zookeeper", m.zooKeeper}, m.etcdFlags(fmt.Sprintf("n%d", i), initial), manyConnections)...)
	}
	waitReady(members)
	return members, func() (files []string) {
		signal(members, syscall.SIGUSR1)
		for i := range members {
			files = append(files, awaitFile(t, fmt.Sprint(profiles, i, ".done")))
		}
		return files
	}
}

// profileRound makes each kind of request in the comparison, with new keys and znodes in each round.
func profileRound(t *testing.T, members []*member, round int) {
	z := zkLoad{t: t, members: members, conns: profileConns, depth: profileDepth, total: profileRequests}
	for _, request := range []func([]byte, int32, int) []byte{create, setData, getData} {
		z.run(func(b []byte, xid int32, i int) []byte { return request(b, xid, round*profileRequests+i) })
	}
	g := grpcLoad{t: t, members: members, conns: profileConns, callers: profileCallers, total: profileRequests}
	for _, request := range []func(etcdserverpb.KVClient, int) error{put, get, getAnywhere} {
		g.run(func(kv etcdserverpb.KVClient, i int) error { return request(kv, round*profileRequests+i) })
	}
}

// awaitFile waits until a file is there.
func awaitFile(t *testing.T, name string) string {
	t.Helper()
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		if _, err := os.Stat(name); err == nil {
			return name
		}
	}
	t.Fatalf("%s does not come", name)
	return ""
}
