package sim

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/disk/wal"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// verdict is how a start on a damaged directory ends.
type verdict string

const (
	// harmless: the member finds everything. The damage is in unused bytes, or in data that exists twice.
	harmless verdict = "harmless"
	// recovered: the member finds less, reports it, and gets the rest from other members.
	recovered verdict = "recovered"
	// refused: the start ends with an error. It names the file, and the offset if the file exists. For a directory that
	// was rolled back, it names the procedure instead.
	refused verdict = "refused"
)

var damageFlag = flag.String("sim.damage", "", "do only the damage whose line holds this text, and print the events of failed runs")

// TestDamagedDirectory damages each region of each file of a stopped member, in every way, and starts the member again
// while clients go on. If one of three members refuses to start, it is replaced as docs/operating/damage.md says. The
// only member of a cluster must have everything that it had acknowledged, or refuse to start. All checks of the
// simulator go on: entries, digests, reads, sessions.
func TestDamagedDirectory(t *testing.T) {
	effort.Slow(t)
	stride := effort.Pick(101, 1) // a prime, so that a short run has all kinds of damage
	first := effort.Offset(stride)
	if *damageFlag != "" {
		stride, first = 1, 0
	}
	for _, members := range []int{3, 1} {
		t.Run(fmt.Sprintf("members=%d", members), func(t *testing.T) {
			counts := make(map[verdict]int)
			table := make(map[string]string)
			for i, c := range damageCases() {
				if c.others && members == 1 || !strings.Contains(c.String(), *damageFlag) || i%stride != first {
					continue
				}
				seed := uint64(i%5 + 1)
				d := &damageRun{damageCase: c}
				cfg := calm(seed, members, d.script)
				cfg.Clients, cfg.ZKClients, cfg.FaultTime, cfg.HealTime, cfg.SnapshotBytes = 2, 2, 16*second, 12*second, 24<<10
				again := fmt.Sprintf("-sim.damage='%v'", c)
				r := runSeed(t, cfg, again)
				if d.alone {
					r.Err = nil // it was refused, and there is no other member
				}
				switch {
				case r.Err != nil:
					t.Errorf("%v, seed %d: %v", c, seed, r.Err)
					for _, line := range r.Trace {
						if *damageFlag != "" {
							t.Log(line)
						}
					}
				case d.verdict == "":
					t.Errorf("%v, seed %d: the member had no such file\n%s", c, seed, replayCommand(t, seed, again))
				case d.verdict == refused && !d.alone && !d.repaired:
					t.Errorf("%v, seed %d: the member was not replaced\n%s", c, seed, replayCommand(t, seed, again))
				}
				counts[d.verdict]++
				table[c.row()] += fmt.Sprintf("  %s: %s", c.damage, d.verdict)
				if d.said != "" && (c.damage == flipped || c.damage == removed || c.damage == older) {
					t.Logf("%v: %s", c, d.said)
				}
			}
			for _, row := range slices.Sorted(maps.Keys(table)) {
				t.Logf("%-42s%s", row, table[row])
			}
			found := "nothing lost, nothing wrong"
			if t.Failed() {
				found = "and some end otherwise"
			}
			t.Logf("%d members: %d harmless, %d recovered, %d refused: %s", members, counts[harmless], counts[recovered], counts[refused], found)
		})
	}
}

// damageRun is one run with a damaged directory.
type damageRun struct {
	damageCase
	world    *World
	n        *node
	counts   uint64
	recalls  map[uint64]*cluster.PeerDirectories
	history  map[string][][]byte // all contents of each file, the newest last
	backup   map[string][]byte   // the whole directory before the last start
	intact   bootState
	verdict  verdict
	said     string // the error that refused it
	alone    bool   // refused without other members: the run is over
	repaired bool
}

// damageDirectory identifies the member's directory. In production that is its identity file.
const damageDirectory = 42

func (d *damageRun) script(w *World) {
	d.world, d.n = w, w.nodes[len(w.nodes)-1]
	d.history = make(map[string][][]byte)
	d.recalls = make(map[uint64]*cluster.PeerDirectories)
	for _, other := range w.nodes[:len(w.nodes)-1] {
		d.recalls[other.id], _ = cluster.Directory{FS: other.fs, Path: dataDir}.OpenPeerDirectories()
	}
	d.count()
	w.after(2*second, func() {
		d.backup = d.files()
		d.stop()
		d.count()
		d.n.start()
	})
	for at := second / 20; at < 12*second; at += second / 20 {
		w.after(at, d.look)
	}
}

// count counts a start of the member. The member and its peers remember each other, as in production.
func (d *damageRun) count() {
	dir := cluster.Directory{FS: d.n.fs, Path: dataDir}
	starts, err := dir.CountStart(d.world.rng.Uint64())
	if err == nil {
		var own *cluster.PeerDirectories
		if own, err = dir.OpenPeerDirectories(); err == nil {
			d.counts++
			err = own.Check(1, 1, d.counts<<24)
		}
	}
	if err != nil {
		d.refuse(err)
		return
	}
	for _, id := range sortedKeys(d.recalls) {
		if d.recalls[id].Check(d.n.id, damageDirectory, starts) != nil {
			d.refuse(replica.ErrDirectoryRefused)
			return
		}
	}
}

// files reads the whole directory.
func (d *damageRun) files() map[string][]byte {
	all := make(map[string][]byte)
	for _, name := range d.n.fs.Files() {
		name = "/" + name
		if raw, err := d.n.fs.ReadFile(name); err == nil && strings.HasPrefix(name, dataDir+"/") {
			all[name] = raw
		}
	}
	return all
}

// look records the contents of the files, and does the damage once there are enough files.
func (d *damageRun) look() {
	if d.verdict != "" {
		return
	}
	now := d.files()
	for name, raw := range now { // the order makes no difference
		if h := d.history[name]; len(h) == 0 || !bytes.Equal(h[len(h)-1], raw) {
			d.history[name] = append(h, raw)
		}
	}
	w := d.world
	if w.now < 5*second || !d.n.up || d.n.snapshotRun != nil || d.n.writing || len(segmentsOf(now)) < 3 || len(snapshotsOf(now)) < 2 {
		return
	}
	last := slices.Max(segmentsOf(now))
	if len(d.history[last]) < 3 {
		return
	}
	d.verdict = harmless // until more is known
	if d.killed {
		d.n.end()
		_ = d.n.disk.Log.Close()
	} else {
		d.stop()
	}
	var err error
	if d.intact, err = d.boot(); err != nil || d.intact.last < d.n.applied {
		w.fail("the undamaged directory reaches entry %d, applied was %d: %v", d.intact.last, d.n.applied, err)
	}
	if d.prepare(); d.kind == cutFile {
		d.intact.cut = true
	}
	if !d.damageFile(d.files()) {
		d.verdict = ""
		w.fail("there is no such file or place")
		return
	}
	w.after(second, d.restart)
}

// stop stops the member as SIGTERM does.
func (d *damageRun) stop() {
	err := errors.Join(d.n.disk.Log.NoteEnd(), d.n.disk.Log.Close())
	if err != nil {
		d.world.fail("stop: %v", err)
	}
	d.n.end()
	d.world.net.spreadEnd(d.n)
}

// bootState is what a start finds.
type bootState struct {
	snapshot, last, term, vote, digest uint64
	cut                                bool
}

// boot tries to open a copy of the directory.
func (d *damageRun) boot() (bootState, error) {
	fs := d.n.fs.Clone(vfs.Survival{Percent: 100})
	disk, err := replica.OpenDisk(replica.DiskOptions{
		FS: fs, Dir: dataDir, Identity: wal.Identity{ClusterID: 77, MemberID: d.n.id}, SegmentBytes: d.world.cfg.SegmentBytes, Seed: d.n.id,
	})
	if err != nil {
		return bootState{}, err
	}
	_, last := disk.Log.Bounds()
	s := bootState{
		snapshot: disk.Boot.SnapshotIndex, last: last,
		term: disk.Hard.Term, vote: disk.Hard.Vote, digest: disk.Machine.Digest(), cut: disk.Cut != nil,
	}
	return s, disk.Log.Close()
}

// restart starts the member, unless its directory is refused.
func (d *damageRun) restart() {
	w := d.world
	found, err := d.boot()
	if err != nil {
		d.refuse(err)
		return
	}
	if d.count(); d.verdict == refused {
		return
	}
	if found != d.intact {
		d.verdict = recovered
	}
	if len(d.recalls) == 0 && (found.last < d.intact.last || found.term < d.intact.term || found.digest == 0) {
		w.fail("the only member starts with %+v and had %+v: that is a silent loss", found, d.intact)
		return
	}
	if d.verdict == recovered && !found.cut && d.n.id > 1 {
		w.fail("the member starts with %+v, had %+v, and says nothing of it", found, d.intact)
		return
	}
	d.n.start()
}

// refuse checks the error for the operator, and then does what the documents say.
func (d *damageRun) refuse(err error) {
	w := d.world
	d.verdict, d.said = refused, err.Error()
	if missing := missingAdvice(err); missing != "" {
		w.fail("refused with %q: that does not %s", d.said, missing)
	}
	if err != replica.ErrDirectoryRefused && d.name != "" && !strings.Contains(d.said, d.name) {
		w.fail("refused with %q, but the damage is in %s", d.said, d.name)
	}
	if len(d.recalls) == 0 {
		d.alone = w.failure == nil
		w.fail("refused")
		return
	}
	d.n.log.lose()
	w.leave(d.n, "its directory is refused")
	newReplacement(w, d.n, func() { d.repaired = true }).next()
}

// lose notes that the disk is lost.
func (l *watchedLog) lose() {
	clear(l.durable)
	l.last, l.floor, l.mark, l.pending = 0, 0, 0, nil
}

func segmentsOf(files map[string][]byte) []string {
	return named(files, path.Join(dataDir, "wal"), ".wal")
}

func snapshotsOf(files map[string][]byte) []string {
	return named(files, path.Join(dataDir, "snap"), ".snap")
}

// named lists the files of a folder with an ending, in order.
func named(files map[string][]byte, folder, ending string) (list []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Dir(name) == folder && strings.HasSuffix(name, ending) {
			list = append(list, name)
		}
	}
	return list
}
