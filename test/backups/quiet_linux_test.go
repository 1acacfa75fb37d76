package backups

import (
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/okapi-kv/okapi/test/harness"
)

var quietDays = flag.Int("quiet.days", 1, "how many days TestQuietDays lasts")

const day = 24 * time.Hour

// quietCluster has three members with default settings, each with one CPU, 1 GiB of disk and 512 MiB of memory.
type quietCluster struct {
	t       *testing.T
	members []*harness.Member
	disks   []*harness.Volume
	backups string
	client  *zk.Conn
	random  *rand.Rand
	begin   time.Time
}

// footprint is the most that a member, and the backups, have taken. It is in MiB.
type footprint struct{ disk, memory, backups int64 }

// TestQuietDays makes two lone writes for each second of a clock that runs as fast as the cluster can write.
func TestQuietDays(t *testing.T) {
	if !harness.InMounts(t, tools) {
		return
	}
	q := startQuiet(t)
	var settled footprint
	for d := range *quietDays {
		var most footprint
		for hour := 24 * d; hour < 24*(d+1); hour++ {
			q.writeHour(hour, &most)
			q.measure(&most)
			if hour%24 == 23 {
				q.checkHour(hour - 23)
			}
		}
		t.Logf("quiet: day %d: a member takes up to %d MiB of disk and %d MiB of memory, and the backups %d MiB", d+1, most.disk, most.memory, most.backups)
		if d < 7 {
			settled.disk, settled.memory = max(settled.disk, most.disk), max(settled.memory, most.memory)
		}
		if most.disk > settled.disk*11/10 || most.memory > min(settled.memory*12/10, 512) {
			t.Errorf("day %d takes more than 512 MiB of memory, or than the first week: %+v", d+1, settled)
		}
	}
	for _, m := range q.members {
		if line := m.Logged("almost full") + m.Logged("ERROR"); line != "" {
			t.Errorf("%s says %s", m.Name, line)
		}
	}
}

func startQuiet(t *testing.T) *quietCluster {
	q := &quietCluster{t: t, backups: t.TempDir(), random: rand.New(rand.NewPCG(1, 2)), begin: time.Now().Add(-time.Duration(*quietDays+1) * day)}
	cluster := harness.NewCluster(t, tools, 3, "--backup-to", q.backups)
	q.members = cluster.Members
	useTestClocks(t, q.members...)
	// A control group would count the disks, which are in memory. So the members see a small machine instead.
	meminfo := filepath.Join(t.TempDir(), "meminfo")
	must(t, os.WriteFile(meminfo, []byte("MemTotal: 524288 kB\n"), 0o600))
	for _, m := range q.members {
		m.WrapWith("env", "GOMAXPROCS=1", "unshare", "--mount", "sh", "-c", `mount --bind "$0" /proc/meminfo && exec "$@"`, meminfo)
		q.disks = append(q.disks, harness.MountMemory(m, 1024*mib))
	}
	setClock(t, time.Until(q.begin), q.members...)
	cluster.Start()
	var err error
	q.client, _, err = zk.Connect([]string{cluster.Leader().ZooKeeper}, 40*time.Second, zk.WithLogInfo(false))
	must(t, err)
	t.Cleanup(q.client.Close)
	for i := range 1000 {
		_, err = q.client.Create(fmt.Sprint("/", i), nil, 0, zk.WorldACL(zk.PermAll))
		must(t, err)
	}
	return q
}

// writeHour writes the number of the hour to /0, and then random values to the other znodes.
func (q *quietCluster) writeHour(hour int, most *footprint) {
	for i := range 7200 {
		if i%240 == 0 {
			setClock(q.t, time.Until(q.begin.Add(time.Duration(hour)*time.Hour+time.Duration(i)*time.Second/2)), q.members...)
			for _, disk := range q.disks { // An hour adds 28 MiB of log, so measure would miss the peak.
				most.disk = max(most.disk, 1024-disk.Free()/mib)
			}
		}
		path, value := fmt.Sprint("/", 1+q.random.IntN(999)), fmt.Sprintf("%016x", q.random.Uint64())
		if i == 0 {
			path, value = "/0", fmt.Sprint("hour ", hour, ".")
		}
		_, err := q.client.Set(path, []byte(value), -1)
		must(q.t, err)
	}
}

// checkHour reads the middle of an hour from each member and from the backups.
func (q *quietCluster) checkHour(hour int) {
	at := timeFlag(q.begin.Add(time.Duration(hour)*time.Hour + 30*time.Minute))
	sources := []string{"--from " + q.backups}
	for _, m := range q.members {
		sources = append(sources, "--endpoints "+m.Client)
	}
	for _, source := range sources {
		if got := said(q.t, "export -r /0", at, source); !strings.Contains(got, fmt.Sprint("hour ", hour, ".")) {
			q.t.Errorf("hour %d with %s: %s", hour, source, got)
		}
	}
}

func (q *quietCluster) measure(most *footprint) {
	for _, m := range q.members {
		peak, _ := m.Memory()
		m.ForgetPeak()
		most.memory = max(most.memory, peak/mib)
	}
	var bytes int64
	must(q.t, filepath.Walk(q.backups, func(_ string, file fs.FileInfo, err error) error {
		if err == nil { // Else it has just been pruned.
			bytes += file.Size()
		}
		return nil
	}))
	most.backups = max(most.backups, bytes/mib)
}
