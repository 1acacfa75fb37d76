package sim

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// dataDamage stops a member now and then, damages its data directory and starts it again. The member must find
// everything that it had, or report that its log was cut, or refuse to start. In the last case it is replaced, as the
// documents say. The cluster must keep every promise meanwhile.
//
// Only as many members are damaged at a time as the cluster can lose. Until they are repaired or replaced, the other
// members may crash but lose no data: if one of three members is lost and another one's log is cut, there is no
// service, as docs/operating/recovery.md says.
type dataDamage struct {
	world      *World
	rng        *rand.Rand
	unrepaired map[*node]uint64 // the damaged members, with the last entry that each had
	// copied is a copy of a member's directory, made while its process with that epoch ran.
	copied struct {
		from  *node
		epoch int
		fs    *vfs.Mem
	}
	damaged, replaced int // for the report
}

func newDataDamage(w *World) *dataDamage {
	return &dataDamage{world: w, rng: rand.New(rand.NewPCG(w.cfg.Seed, 0x6465636179)), unrepaired: map[*node]uint64{}}
}

// begin starts the damage, if this run has any.
func (d *dataDamage) begin() {
	if d.world.cfg.DataDamage > 0 {
		d.world.after(2*second, d.harm)
	}
}

// harm damages the directory of a member now and then, until the cluster is healed.
func (d *dataDamage) harm() {
	w := d.world
	if w.healed {
		return
	}
	w.after(second/2+d.rng.Int64N(2*second), d.harm)
	d.copy()
	n := w.nodes[d.rng.IntN(len(w.nodes))]
	if !d.canLose(n) || d.rng.Float64() >= w.cfg.DataDamage {
		return
	}
	d.damage(n)
	for _, other := range w.nodes { // disks of the same kind often fail together
		if d.canLose(other) && d.rng.IntN(2) == 0 {
			d.damage(other)
		}
	}
}

// damage stops a member, damages its directory and starts it again.
func (d *dataDamage) damage(n *node) {
	w, older := d.world, d.isOlder(n)
	if errors.Join(n.disk.Log.NoteEnd(), n.disk.Log.Close()) != nil {
		n.crash() // its disk was failing already
		return
	}
	d.unrepaired[n] = n.log.last
	n.end()
	w.net.spreadEnd(n)
	for _, other := range w.nodes {
		other.drive.setFaults(vfs.Faults{})
	}
	d.damaged++
	if older {
		d.rollBack(n)
		return
	}
	d.damageFile(n)
	epoch := n.epoch
	w.after(d.rng.Int64N(second), func() {
		if n.epoch == epoch && !n.up {
			n.start()
		}
	})
}

// canLose returns whether the cluster can lose this member for good. The member must belong to the cluster and be ready
// to stop. A majority of the voters must be left, and those that are not damaged must all be up with complete logs. No
// membership change may be open, because that also needs a majority of the voters before it.
func (d *dataDamage) canLose(lost *node) bool {
	leader := d.world.leader()
	if leader == nil || !lost.up || lost.writing || lost.snapshotRun != nil || d.world.changing > 0 || len(leader.applier.Conf().GetVotersOutgoing()) > 0 {
		return false
	}
	members := leader.member.Status().Members
	voters := members.Voters()
	for _, id := range voters {
		n := d.world.node(id)
		if _, unrepaired := d.unrepaired[n]; !unrepaired && (!n.up || n.disk.Cut != nil) {
			return false
		}
	}
	_, belongs := members.ByID(lost.id)
	return belongs && len(d.unrepaired) < (len(voters)-1)/2
}

// damageFile flips a bit in a file of the log or of the snapshots, or truncates the file.
func (d *dataDamage) damageFile(n *node) {
	var files []string
	for _, name := range n.fs.Files() {
		if name = "/" + name; strings.HasPrefix(name, dataDir) {
			files = append(files, name)
		}
	}
	name := files[d.rng.IntN(len(files))]
	raw, err := n.fs.ReadFile(name)
	if err != nil || len(raw) == 0 {
		return
	}
	at := d.rng.IntN(len(raw))
	if cut := d.rng.IntN(3) == 0; cut {
		d.world.note("n%d: %s is cut off at %d", n.id, name, at)
		err = n.fs.WriteFile(name, raw[:at])
	} else {
		d.world.note("n%d: a bit of %s flips at %d", n.id, name, at)
		err = n.fs.FlipBit(name, int64(at)*8+d.rng.Int64N(8))
	}
	if err != nil {
		d.world.fail("damage: %v", err)
	}
}

// copy copies the directory of a random member, as a backup does, unless there is a copy that may still be used.
func (d *dataDamage) copy() {
	if n := d.world.nodes[d.rng.IntN(len(d.world.nodes))]; n.up && (d.copied.from == nil || d.copied.from.left) {
		d.copied.from, d.copied.epoch, d.copied.fs = n, n.epoch, n.fs.Clone(vfs.Survival{Percent: 100})
	}
}

// isOlder returns whether the copy is from before the last start of its member, and every voter has met the member
// since.
func (d *dataDamage) isOlder(n *node) bool {
	if d.copied.from != n || d.copied.epoch == n.epoch {
		return false
	}
	for _, id := range d.world.leader().member.Status().Members.Voters() {
		if id != n.id && d.world.node(id).program.met[n.id] != n.epoch {
			return false
		}
	}
	return true
}

// rollBack replaces the directory by the copy. The other members must refuse it in the handshake.
func (d *dataDamage) rollBack(n *node) {
	w := d.world
	w.note("n%d: its data directory is exchanged for an older copy", n.id)
	n.fs, d.copied.from = d.copied.fs, nil
	if err := d.count(n); err != nil {
		w.fail("member %d cannot count its start from an older copy of its directory: %v", n.id, err)
	}
	for _, other := range w.nodes {
		if other.up && !d.recognizes(other, n) {
			return
		}
	}
	w.fail("member %d comes with an older copy of its directory, and nobody notices", n.id)
}

// directoryID identifies the directory of a member. In production that is its identity file.
const directoryID = 42

// count counts a start of a member. Peers remember that number, and count also opens what this member remembers of
// them.
func (d *dataDamage) count(n *node) (err error) {
	if d.world.cfg.DataDamage == 0 {
		return nil
	}
	dir := cluster.Directory{FS: n.fs, Path: dataDir}
	if n.program.peerDirectories, err = dir.OpenPeerDirectories(); err != nil {
		return err
	}
	n.program.starts, err = dir.CountStart(d.rng.Uint64())
	return err
}

// recognizes returns whether a member accepts the data directory of another one. If not, that member is replaced.
func (d *dataDamage) recognizes(by, n *node) bool {
	if d.world.cfg.DataDamage == 0 {
		return true
	}
	err := by.program.peerDirectories.Check(n.id, directoryID, n.program.starts)
	switch {
	case errors.Is(err, cluster.ErrOldDirectory):
		if !d.refuses(n, replica.ErrDirectoryRefused) {
			d.world.fail("member %d does not recognize member %d, whose directory is as it was", by.id, n.id)
		}
	case err != nil:
		by.diskFailed("remember another member", err)
	}
	return err == nil
}

// found is called when a member has opened its directory. Lost entries must have been reported.
func (d *dataDamage) found(n *node, disk *replica.Disk) {
	had := d.unrepaired[n]
	if _, last := disk.Log.Bounds(); last < had && disk.Cut == nil {
		d.world.fail("member %d had entry %d, starts with %d from a damaged directory, and says nothing of it", n.id, had, last)
	}
	delete(d.unrepaired, n)
}

// refuses is called with the error that ended a start. If the damage is the reason, the member is replaced.
func (d *dataDamage) refuses(n *node, err error) bool {
	if _, unrepaired := d.unrepaired[n]; !unrepaired {
		return false
	}
	d.replaced++
	if missing := missingAdvice(err); missing != "" {
		d.world.fail("member %d is refused with %q: that does not %s", n.id, err, missing)
	}
	// What it had stored still counts: a client may only now learn of an entry that it helped to commit.
	d.world.leave(n, err.Error())
	r := newReplacement(d.world, n, func() { delete(d.unrepaired, n) })
	d.world.after(0, r.next)
	return true
}

// place finds the file and the offset in an error.
var place = regexp.MustCompile(`/data/\S+.* at offset \d+:|/data/\S+ is missing|/data\S* holds a log but no snapshot`)

// missingAdvice returns what the error for a refused directory lacks for an operator; "" if nothing.
func missingAdvice(err error) string {
	said := err.Error()
	switch {
	case strings.Contains(said, "\n") || !strings.Contains(said, "replace this member"):
		return "say what to do in one line"
	case err != replica.ErrDirectoryRefused && !place.MatchString(said):
		return "name file and offset"
	}
	return ""
}
