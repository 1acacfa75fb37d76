package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/okapi-kv/okapi/internal/disk/bucket"
	"github.com/okapi-kv/okapi/internal/replica/backup"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// backups lets each member that believes that it leads write backups, so there can be two at once. The bucket fails,
// loses answers, stores files late and fills up. Meanwhile random moments are restored; see moments.
//
// Some clusters were set back: the bucket has a series with their id and another history.
//
// It has its own random source, as watchers have. Without Config.Backups it does nothing.
type backups struct {
	world   *World
	rng     *rand.Rand
	moments moments
	counts  BackupCounts

	disk *vfs.Mem
	// place is the bucket without faults and delays.
	place backup.Place
	// failure is the probability that a call to the bucket fails. All calls fail until downUntil.
	failure   float64
	downUntil int64

	keep           backup.Keep
	every          time.Duration
	archiveAge     time.Duration
	archiveBytes   int64
	isArchiveTight bool

	// old is the folder of the series from before the cluster was set back, and oldEnd its last entry.
	old    string
	oldEnd uint64
	// isOldHidden says that writers do not see that series any more.
	isOldHidden bool

	writers map[*node]*backupWriter
	stops   []func() // end the coroutines of all writers
}

// BackupCounts says how often each of backupCountNames has happened.
type BackupCounts [len(backupCountNames)]int

const (
	restoredMoment = iota
	restoredWithinEntry
	refusedMoment
	refusedDigest
	backupGap
	backupPruned
	backupVerified
	answerLost
	bucketFull
	twoWriters
	seriesResumed
	setBackNoticed
	archiveOpened
	archiveReopened
	setBackUnnoticed
)

var backupCountNames = [...]string{
	restoredMoment:      "moments restored",
	restoredWithinEntry: "of these within an entry",
	refusedMoment:       "moments refused that the bucket lacks",
	refusedDigest:       "files with a wrong digest refused",
	backupGap:           "times that a leader lacked the log for the bucket",
	backupPruned:        "files pruned",
	backupVerified:      "tests of the backups by a leader",
	answerLost:          "files stored without an answer",
	bucketFull:          "files refused by a full bucket",
	twoWriters:          "files stored by a former leader while another member leads",
	seriesResumed:       "series continued by a new leader",
	setBackNoticed:      "series begun because the cluster was set back",
	archiveOpened:       "moments opened in an archive",
	archiveReopened:     "starts with an archive",
	setBackUnnoticed:    "times that a leader lacked the entry that shows that its cluster was set back",
}

// century is an age that no part reaches, not even one that begins with the time of StartData.
const century = 100 * 365 * 24 * time.Hour

// backupCluster is the id under which every simulated cluster writes its backups.
const backupCluster = 77

func newBackups(w *World) *backups {
	rng := rand.New(rand.NewPCG(w.cfg.Seed, 0x6261636b757073))
	b := &backups{
		world: w, rng: rng, disk: vfs.NewMem(w.cfg.Seed), writers: map[*node]*backupWriter{},
		failure: float64(min(1, rng.IntN(4))) * 0.3 * rng.Float64(), keep: backup.Keep{Hourly: rng.IntN(3), Daily: rng.IntN(2)},
		every: time.Duration(1+rng.IntN(12)) * time.Second, archiveAge: century, archiveBytes: 1 << 40,
	}
	if b.isArchiveTight = rng.IntN(4) == 0; b.isArchiveTight {
		b.archiveAge, b.archiveBytes = time.Duration(rng.IntN(5))*time.Second, 1+rng.Int64N(200<<10)
	}
	b.place, b.moments = placeOn(b.disk), newMoments(b)
	return b
}

func placeOn(disk *vfs.Mem) backup.Place {
	return backup.Place{Bucket: bucket.Folder{FS: disk, Path: "/backups"}, Location: "/backups"}
}

func (b *backups) between(lo, hi int64) int64 { return lo + b.rng.Int64N(hi-lo) }

// begin starts the writers, the faults and the restores.
func (b *backups) begin() {
	if !b.world.cfg.Backups {
		return
	}
	if b.rng.IntN(4) == 0 {
		b.writeOldSeries()
	}
	b.watchLeaders()
	b.harm()
	b.check()
}

// writeOldSeries runs another cluster with the same id and bucket for a few seconds, a minute earlier. So the cluster
// of this run is one whose disks were set back to its founding.
func (b *backups) writeOldSeries() {
	old := newWorld(Config{
		Seed:          b.rng.Uint64(),
		Members:       1,
		Backups:       true,
		FaultTime:     60 * second,
		SnapshotBytes: 64 << 10,
		SegmentBytes:  64 << 10,
		SyncLo:        50,
		SyncHi:        millisecond,
	})
	old.backups.place, old.backups.failure = b.place, 0
	n := newNode(old, 1)
	old.nodes, n.offset = []*node{n}, -60*second
	n.start()
	old.clients = append(old.clients, newClient(old, 0))
	old.backups.watchLeaders()
	old.until(b.between(3*second, 6*second))
	old.backups.stop()
	n.abandon()
	if old.failure != nil {
		b.world.fail("the cluster before it was set back: %v", old.failure)
	}
	for _, s := range b.series() {
		b.old, b.oldEnd = s.Folder, b.contentOf(s).top
	}
}

// series returns the series in the bucket.
func (b *backups) series() []backup.Series {
	all, err := b.place.Series(context.Background())
	if err != nil {
		b.world.fail("list the series: %v", err)
	}
	return all
}

// watchLeaders starts a writer at each member that leads, and ends the others. A writer goes on for a while after
// its member has ceased to lead, as a backup.Runner may.
func (b *backups) watchLeaders() {
	w := b.world
	for _, n := range w.nodes {
		writer, leads := b.writers[n], n.up && n.member.Status().Leads
		if n.pausedUntil > w.now {
			continue
		}
		if writer != nil && (!leads || writer.epoch != n.epoch) {
			w.after(b.between(0, 3*second), writer.cancel)
			delete(b.writers, n)
		}
		if leads && b.writers[n] == nil {
			b.writers[n] = startBackupWriter(n)
		}
	}
	w.after(b.between(0, 500*millisecond), b.watchLeaders)
}

// harm takes the bucket down, fills it or frees it now and then, until the cluster is healed.
func (b *backups) harm() {
	w := b.world
	if w.healed {
		b.failure, b.downUntil = 0, 0
		b.disk.SetFaults(vfs.Faults{})
		return
	}
	switch b.rng.IntN(12) {
	case 0:
		b.downUntil = w.now + b.between(0, 6*second)
		w.note("the bucket is down until %s", stamp(b.downUntil))
	case 1:
		b.disk.SetFaults(vfs.Faults{LimitBytes: b.disk.Counts().UsedBytes + b.between(1, 8<<10)})
		w.note("the bucket is almost full")
	case 2, 3, 4, 5:
		b.disk.SetFaults(vfs.Faults{})
	}
	w.after(b.between(0, 2*second), b.harm)
}

// check restores a random moment, and opens one in the archive of a random member, now and then.
func (b *backups) check() {
	w := b.world
	b.moments.restoreSome(1)
	if n := w.nodes[b.rng.IntN(len(w.nodes))]; n.up {
		n.archive.checkMoment()
	}
	w.after(b.between(0, 3*second), b.check)
}

// catchUpTime is how long the backups may take to get the last entry, when the faults have long ended.
const catchUpTime = 20 * second

// end checks that the backups reach the state of the cluster, restores more moments, and ends the writers.
func (b *backups) end() {
	w := b.world
	defer b.stop()
	if !w.cfg.Backups || w.failure != nil {
		return
	}
	want, limit := w.check.log.last, w.now+catchUpTime
	for w.failure == nil {
		if writer := b.writers[w.leader()]; writer != nil && writer.Writer != nil && b.contentOf(writer.Series).reachesFrom(want) {
			b.moments.restore(writer.Series, backup.Target{})
			b.moments.restoreSome(6)
			b.moments.refuseWrongDigest(writer.Series)
			return
		}
		if w.now > limit {
			w.fail("the backups do not reach entry %d, although there are no more faults", want)
		}
		w.until(w.now + second)
	}
}

// stop ends all writers.
func (b *backups) stop() {
	for _, stop := range b.stops {
		stop()
	}
}
