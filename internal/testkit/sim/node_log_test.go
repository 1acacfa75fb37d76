package sim

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// calm returns a cluster without faults, except for those of the script.
func calm(seed uint64, members int, script func(*World)) Config {
	return Config{
		Seed: seed, Members: members, Clients: 4, ZKClients: 4, FaultTime: 40 * second, HealTime: 25 * second,
		SnapshotBytes: 64 << 10, SegmentBytes: 64 << 10, DelayLo: 100, DelayHi: 5 * millisecond, SyncLo: 50, SyncHi: 20 * millisecond,
		script: script,
	}
}

// shortened gives a cluster less time to heal, unless tests run all their cases.
func shortened(cfg Config) Config {
	cfg.HealTime = effort.Pick(12*second, cfg.HealTime)
	return cfg
}

const (
	hangAt   = 5 * second
	hangTime = 20 * second
	// settled is when a hung leader must have been replaced. After one election timeout it transfers its leadership,
	// which takes a few trips and syncs. Without that, its followers would notice only after two timeouts, and the next
	// election would come one or two later.
	settled = hangAt + 3*electionTicks*tickMS*millisecond/2
)

// TestHungDisk checks that a leader whose disk hangs is replaced and acknowledges nothing, that no session of a living
// client ends, and that the member works again when its disk does. A follower whose disk hangs must not slow the
// others.
func TestHungDisk(t *testing.T) {
	effort.Slow(t)
	var slowest int64
	runs := 0
	for run := range seeds(1, 6) {
		runs++
		seed := (run + 1) / 2
		h := &hangCheck{t: t, leads: run%2 == 1}
		cfg := calm(seed, effort.Pick(3, 3+2*int(seed%2)), h.script)
		cfg.FaultTime = effort.Pick(hangAt+hangTime+second, cfg.FaultTime)
		if r := runSeed(t, shortened(cfg), fmt.Sprintf("-sim.seed=%d", run)); r.Err != nil {
			t.Errorf("seed %d, leader %v: %v", seed, h.leads, r.Err)
		}
		slowest = max(slowest, h.took)
	}
	t.Logf("%d runs with a disk that hangs for %s: the slowest new leader came after %s", runs, stamp(hangTime), stamp(slowest))
}

// hangCheck watches one run.
type hangCheck struct {
	t     *testing.T
	leads bool
	took  int64
	done  int
}

func (h *hangCheck) script(w *World) {
	w.after(hangAt, func() {
		n := w.leader()
		if !h.leads {
			n = w.nodes[n.id%uint64(len(w.nodes))]
		}
		leader, before := w.leader(), w.check.leaders.elected
		n.drive.hang(hangTime)
		w.after(settled-hangAt, func() {
			now := w.leader()
			switch {
			case h.leads && (now == nil || now == n):
				w.fail("no new leader %s after the disk of the old one hung", stamp(settled-hangAt))
			case h.leads:
				h.took = w.check.leaders.elected - hangAt
			case now != leader || w.check.leaders.elected != before:
				w.fail("the leader changed because the disk of a follower hung")
			}
			h.done = w.check.acked.done
		})
		w.after(hangTime, func() { h.end(w, n) })
	})
}

// end checks what happened while the disk hung.
func (h *hangCheck) end(w *World, hung *node) {
	if n := w.check.acked.done - h.done; n < 300 {
		w.fail("only %d commands were done while the disk of one member hung", n)
	}
	for _, c := range w.zkClients {
		if s := w.check.leases.sessions[c.session]; s != nil && s.endedAt > hangAt && !s.closing {
			c.fail("has lost its session")
		}
	}
	if p := hung.member.Status(); p.Leads {
		w.fail("member %d still leads", hung.id)
	}
}

// TestFullDisks checks that full disks refuse only commands that need space, at every member, from when the leader
// counts the disks as full. When the disks are freed, the cluster writes again.
func TestFullDisks(t *testing.T) {
	var late lateCheck
	for seed := range seeds(1, 25) {
		cfg := calm(seed, []int{1, 3, 5}[seed%3], func(w *World) {
			for at := 5 * second; at < 20*second; at += second / 2 {
				w.after(at, func() { fillMost(w) }) // repeatedly: others use the space that okapi frees
			}
			late.again = 0
			for at := 5 * second; at < 12*second; at += millisecond {
				w.after(at, func() { late.ask(w) })
			}
			w.after(12*second+second/3, func() { askFull(w) })
			w.after(20*second, func() {
				for _, n := range w.nodes {
					n.drive.limitBytes = 0
					n.drive.setFaults(vfs.Faults{})
				}
			})
		})
		cfg.FaultTime = effort.Pick(21*second, cfg.FaultTime)
		r := runSeed(t, shortened(cfg))
		switch {
		case r.Err != nil:
			t.Errorf("seed %d: %v", seed, r.Err)
		case r.Refused == 0 || r.Crashes > 0:
			t.Errorf("seed %d: %d commands refused, %d processes ended\n%s", seed, r.Refused, r.Crashes, replayCommand(t, seed))
		}
	}
	t.Logf("%d frames sent to leaders that were full before their member knew it: %d taken without what grows, %d lost", late.asked, late.met, late.lost)
	if effort.Long() && (late.met < 10 || late.lost > late.met/4) {
		t.Error("full leaders lose frames that hold what grows")
	}
}

// lateCheck sends frames with commands of both kinds to leaders with full disks, from members that do not know of it
// yet.
type lateCheck struct {
	again            int64 // when to send again: no frame may wait for an earlier one until its member knows
	asked, met, lost int
}

func (l *lateCheck) ask(w *World) {
	leader := w.leader()
	if w.now < l.again || leader == nil || !leader.member.Status().DiskFull {
		return
	}
	for _, n := range w.nodes {
		s := n.member.Status()
		if s.DiskFull || s.Leader != leader.id {
			continue
		}
		l.asked++
		l.again = w.now + second/4
		caller := command.Caller{Protocol: command.Etcd}
		var errs []error
		term := s.Term
		done := func(_ state.Result, err error) {
			if errs = append(errs, err); len(errs) == 3 {
				l.judge(w, errs, n.member.Status().Term != term)
			}
		}
		n.step(consensus.Propose{Commands: []consensus.EncodedCommand{
			n.pend(caller, &command.Put{Key: "late"}, done), n.pend(caller, &command.DeleteRange{Key: "late"}, done),
			n.pend(caller, &command.Put{Key: "late"}, done),
		}})
	}
}

// judge checks the outcomes of one frame. Either the leader took it without the commands that need space, or as a whole
// because there was space again, or not at all. The last case happens when a later frame overtakes it or the leader
// changes.
func (l *lateCheck) judge(w *World, errs []error, newTerm bool) {
	refused := 0
	for _, err := range errs {
		switch err {
		case command.DiskFull:
			refused++
		case command.NotDone:
			if !newTerm {
				l.lost++
			}
			return
		case nil:
		default:
			w.fail("a frame to a full leader ends with %v", errs)
		}
	}
	switch refused {
	case 0:
	case 2:
		l.met++
	default:
		w.fail("a frame of two puts and a delete to a full leader ends with %v", errs)
	}
}

// fillMost makes the disks of a majority low.
func fillMost(w *World) {
	for _, n := range w.nodes[:len(w.nodes)/2+1] {
		n.drive.limitBytes = n.fs.Counts().UsedBytes + diskReserve*3/4
		n.drive.setFaults(vfs.Faults{})
	}
}

// askFull sends each member of a full cluster a command that needs space, one that does not, and a read.
func askFull(w *World) {
	caller := command.Caller{Protocol: command.Etcd}
	answers := 0
	for _, n := range w.nodes {
		n.propose(caller, &command.Put{Key: "grows"}, func(_ state.Result, err error) {
			answers++
			if err != command.DiskFull {
				w.fail("member %d of a full cluster answers a put with %v", n.id, err)
			}
		})
		n.propose(caller, &command.DeleteRange{Key: "k1"}, func(_ state.Result, err error) {
			answers++
			if err != nil && err != command.NotDone { // frames may overtake each other
				w.fail("member %d of a full cluster answers a delete with %v", n.id, err)
			}
		})
		n.readIndex(func(err error) {
			answers++
			if err != nil {
				w.fail("member %d of a full cluster answers a read with %v", n.id, err)
			}
		})
	}
	w.after(2*second, func() {
		if answers != 3*len(w.nodes) {
			w.fail("%d answers of %d members", answers, len(w.nodes))
		}
	})
}
