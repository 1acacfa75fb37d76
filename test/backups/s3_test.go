package backups

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

var (
	seedFlag = harness.SeedFlag("s3.seed", "the seed of the writes, the order of the faults and the moments")
	moments  = flag.Int("s3.moments", 3, "how many moments are restored")
	whole    = flag.Bool("s3.whole", false, "make all faults, and check how many seconds are lost with all members")
)

const (
	place = "s3://backups/okapi"
	// lossMax is the age of the oldest write that may be lost with all members, while the store is healthy.
	lossMax = 10 * time.Second
)

// run is a cluster that backs up to a store, through a proxy.
type run struct {
	*testing.T
	random  *rand.Rand
	store   *store
	proxy   *proxy
	cluster *harness.Cluster
	etcd    *clientv3.Client
	load    *load
}

// TestS3 backs up three members under load, while members, the link and the store fail. Then it kills all members, and
// starts new clusters from random moments. Each must be exactly what the cluster was.
func TestS3(t *testing.T) {
	weed := findWeed(t)
	harness.RequireEtcd(t, tools)
	jars := harness.RequireJars(t)
	seed := seedFlag()
	t.Logf("the same choices again: go test ./backups -s3.seed=%d -s3.moments=%d -s3.whole=%v", seed, *moments, *whole)
	r := start(t, weed, seed)
	r.makeFaults()
	r.waitForBackup(put(t, r.etcd, "marker", "after the faults"))
	if *whole {
		time.Sleep(2*lossMax + time.Duration(r.random.Int64N(int64(lossMax))))
	}
	killed := time.Now()
	r.cluster.Kill()
	r.load.stop()
	if r.proxy.pieces.Load() == 0 || r.proxy.plain.Load() > 0 {
		t.Errorf("%d pieces of large files were sent, and %d files without encryption; want some, and none", r.proxy.pieces.Load(), r.proxy.plain.Load())
	}

	o, restorable := r.startOracle()
	t.Run("newest moment", func(t *testing.T) { checkLoss(t, o.writes, o.restore(t, moment{}, 1), killed) })
	for i := range *moments {
		at := drawMoment(r.random, []string{"--at", "--rev", "--zxid"}[i%3], restorable)
		t.Run(fmt.Sprint(at.args()), func(t *testing.T) {
			if i%10 == 2 {
				r.proxy.set(cutDownloads)
				defer r.proxy.set(healthy)
			}
			members := 1
			if i%10 == 1 {
				members = 3
			}
			then := o.restore(t, at, members)
			if i%25 == 0 {
				o.exportToEtcd(t, at, then)
				o.exportToZooKeeper(t, jars, at, then)
			}
			if i%75 == 0 {
				o.restorePart(t, at, then)
			}
		})
	}
	t.Logf("%d moments among %d writes were restored and compared", *moments, len(o.writes))
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if answer := tools.RunOkapi(t, "backup", "list", place); !answer.Failed() || !strings.Contains(answer.Messages, "check AWS_ACCESS_KEY_ID") {
		t.Errorf("with a wrong secret: %v, want an error that names the variables", answer)
	}
}

// start starts all processes, and the load when the first snapshot is in the store.
func start(t *testing.T, weed string, seed uint64) *run {
	r := &run{T: t, random: rand.New(rand.NewPCG(seed, 1<<32)), store: newStore(t, weed)}
	r.proxy = startProxy(t, r.store.addresses["s3"])
	useOnly(t, r.proxy.url)
	r.store.start()
	key := filepath.Join(t.TempDir(), "backup.key")
	must(t, os.WriteFile(key, []byte(okapi(t, "backup", "key")), 0o600))
	t.Setenv("OKAPI_BACKUP_KEY_FILE", key)
	r.cluster = harness.NewCluster(t, tools, 3, "--backup-to", place, "--backup-every", "5s", "--log-level", "info")
	r.store.waitReady()
	r.cluster.Start()
	r.etcd = dialEtcd(t, r.cluster.Members...)
	createZnodes(t, r.cluster.Members)
	r.waitForBackup(0)
	r.load = startLoad(t, seed, r.cluster.Members)
	return r
}

// makeFaults makes one fault after the other. Each lasts until it has hit requests, whatever the machine's speed.
func (r *run) makeFaults() {
	writeLarge(r.T, r.etcd)
	faults := []func(){
		func() { r.during(lostAnswer, 2, func() {}) },
		func() { r.during(fullBucket, 1, r.killLeader) },
	}
	if *whole {
		faults = append(faults,
			func() { r.during(lostAnswer, 12, r.killLeader) },
			func() { r.during(fullBucket, 6, func() {}) },
			func() { r.during(silence, 3, func() {}) },
			func() { r.during(slowLink, 6, r.killLeader) },
			func() { r.during(overload, 12, r.killFollower) },
			r.killLeader, r.killFollower, r.killStore,
		)
		faults = slices.Repeat(faults, 2)
	}
	r.random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for _, fault := range faults {
		fault()
		if *whole && r.random.IntN(2) == 0 { // Otherwise the next fault comes before the backups have caught up.
			r.waitForBackup(put(r.T, r.etcd, "marker", "after a fault"))
		}
	}
	waittest.Eventually(r.T, "a large file is sent", func() string {
		if r.proxy.pieces.Load() == 0 {
			return "no piece was"
		}
		return ""
	})
	r.Logf("%d faults were made", len(faults))
}

// during lets a fault hit some requests, and calls then before it ends the fault.
func (r *run) during(f fault, hits int, then func()) {
	r.proxy.set(f)
	r.proxy.waitHits(r.T, hits)
	then()
	r.proxy.set(healthy)
}

func (r *run) killLeader()   { r.restart(r.cluster.Leader()) }
func (r *run) killFollower() { r.restart(r.cluster.Others(r.cluster.Leader())[r.random.IntN(2)]) }

// restart kills a member, and starts it when the others have gone on without it.
func (r *run) restart(m *harness.Member) {
	m.Kill()
	put(r.T, r.etcd, "marker", "without "+m.Name)
	r.cluster.Start()
}

func (r *run) killStore() {
	r.store.kill()
	r.store.start()
	r.store.waitReady()
}

// series is what okapi backup list says of one cluster.
type series struct {
	Place  string
	Ranges []struct {
		From, To struct {
			Time           time.Time
			Revision, Zxid int64
		}
	}
}

// waitForBackup waits until a revision can be restored, and returns what the store has.
func (r *run) waitForBackup(revision int64) (all []series) {
	waittest.Eventually(r.T, fmt.Sprint("the backups have revision ", revision), func() string {
		answer := tools.RunOkapi(r.T, "backup", "list", place, "-o", "json")
		if json.Unmarshal([]byte(answer.Out), &all) == nil && len(all) > 0 {
			if ranges := all[len(all)-1].Ranges; ranges[len(ranges)-1].To.Revision >= revision {
				return ""
			}
		}
		time.Sleep(200 * time.Millisecond)
		return answer.String()
	})
	return all
}

// startOracle starts the members again, without backups. It also returns the writes that the backups have.
func (r *run) startOracle() (o oracle, restorable []write) {
	for _, m := range r.cluster.Members {
		harness.Set(m, "--backup-to", "")
	}
	r.cluster.Start()
	all := r.waitForBackup(0)
	if *whole && (len(all) != 1 || len(all[0].Ranges) != 1) {
		r.Errorf("the store has %+v, want one cluster without a gap", all)
	}
	newest, member := all[len(all)-1], r.cluster.Members[0]
	o = oracle{place: place, writes: r.load.acknowledged(), member: member, etcd: dialEtcd(r.T, member)}
	if len(all) > 1 { // Two leaders at the very beginning may each begin a folder.
		o.place = newest.Place
	}
	for _, span := range newest.Ranges {
		for _, w := range o.writes {
			if span.From.Revision < w.revision && w.revision <= span.To.Revision || span.From.Zxid < w.stat.Mzxid && w.stat.Mtime+nearMS < span.To.Time.UnixMilli() {
				restorable = append(restorable, w)
			}
		}
	}
	return o, restorable
}

// checkLoss prints which of the acknowledged writes the newest backup lacks.
func checkLoss(t *testing.T, writes []write, newest contents, killed time.Time) {
	lost := slices.DeleteFunc(slices.Clone(writes), newest.has)
	age := time.Duration(0)
	if len(lost) > 0 {
		age = max(0, killed.Sub(lost[0].acknowledged)).Round(time.Millisecond)
	}
	t.Logf("with all members, %d of %d acknowledged writes were lost: those of the last %v", len(lost), len(writes), age)
	if *whole {
		effort.AtMost(t, "the backup of a write", age, lossMax)
	}
}
