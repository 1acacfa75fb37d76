package consensus

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/lessor"
	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

// reporting is a member whose leader the test plays.
type reporting struct {
	t *testing.T
	m *Node
	// wallMS is by how much the wall clock is ahead of the monotonic one.
	nowMS, wallMS int64
}

// tick lets a tick pass, with news from the leader, and returns the report that goes out.
func (r *reporting) tick(touched ...int64) *touch {
	r.t.Helper()
	r.nowMS += 100
	var fx Effects
	now := Time{MonotonicMS: r.nowMS, WallMS: r.nowMS + r.wallMS}
	beat := &raftpb.Message{Type: new(raftpb.MsgHeartbeat), From: new(uint64(2)), To: new(uint64(1)), Term: new(r.m.term())}
	r.m.Step(now, Frame{From: 2, Data: appendRaft(nil, beat)}, &fx)
	r.m.Step(now, Touched{IDs: touched, UpToMS: r.nowMS}, &fx)
	r.m.Step(now, Tick{}, &fx)
	return r.report(&fx)
}

// report returns the report that is sent.
func (r *reporting) report(fx *Effects) *touch {
	r.t.Helper()
	for _, out := range fx.Send {
		if frameKind(out.Data[0]) == frameTouch {
			t, err := decodeTouch(out.Data[1:])
			if err != nil {
				r.t.Fatal(err)
			}
			return t
		}
	}
	r.t.Fatal("no report goes out")
	return nil
}

// confirm lets the leader confirm a report that it had in one of its ticks.
func (r *reporting) confirm(t *touch, heard int64) {
	var fx Effects
	ack := &touchAck{term: t.term, report: t.report, heard: heard, decided: true}
	r.m.Step(Time{MonotonicMS: r.nowMS, WallMS: r.nowMS + r.wallMS}, Frame{From: 2, Data: ack.encode()}, &fx)
}

// want compares what a report says: by when it was sent, and of whom.
func (r *reporting) want(what string, t *touch, tick int64, ids ...agedID) {
	r.t.Helper()
	if diff := cmp.Diff(&touch{tick: tick, ids: ids}, &touch{tick: t.tick, ids: t.ids}, cmp.AllowUnexported(touch{}, agedID{})); diff != "" {
		r.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// TestReportsDate follows one session through reports that are not confirmed, confirmed late, and made to another
// leader.
func TestReportsDate(t *testing.T) {
	r := &reporting{t: t, m: follower(t), nowMS: 1000}
	r.m.leases.follow([]state.LeaseChange{{ID: 7, TTLMS: 3000, Generation: 1}})
	r.want("with no confirmation yet, ages count back from the arrival", r.tick(7), 0, agedID{7, 0})
	r.want("and are rounded down", r.tick(), 0, agedID{7, 0})
	last := r.tick()
	r.want("with room for another pace", last, 0, agedID{7, 1})

	r.confirm(last, 500)
	last = r.tick(7)
	r.want("100 ms after a report of tick 500", last, 502, agedID{7, 0})
	last = r.tick(8)
	r.want("the date stays", last, 503, agedID{7, 1}, agedID{8, 0})
	for range 10 {
		last = r.tick()
	}
	r.want("although nobody answers", last, 514, agedID{7, 12}, agedID{8, 11})
	for range 26 {
		last = r.tick()
	}
	r.want("until nothing is left of a TTL that is known", last, 543, agedID{8, 40})

	r.confirm(last, 544)
	r.want("a confirmed one goes", r.tick(), 546)
	r.wallMS += 5000
	r.want("a machine that slept, or whose wall clock was set, does not know the tick", r.tick(7), 0, agedID{7, 0})
	for range 9 {
		last = r.tick()
	}
	r.want("and dates all the same", last, 0, agedID{7, 7})
	r.wallMS -= 7000
	r.want("a clock that is set back does no harm", r.tick(), 558, agedID{7, 8})

	var fx Effects
	beat := &raftpb.Message{Type: new(raftpb.MsgHeartbeat), From: new(uint64(3)), To: new(uint64(1)), Term: new(r.m.term() + 1)}
	r.m.Step(Time{MonotonicMS: r.nowMS, WallMS: r.nowMS + r.wallMS}, Frame{From: 3, Data: appendRaft(nil, beat)}, &fx)
	r.want("the ticks of one leader say nothing to the next", r.tick(), 0, agedID{7, 9})
}

// TestLeaderCounts: a leader counts from the tick that a report names, or from its arrival, never from later than that.
func TestLeaderCounts(t *testing.T) {
	for name, c := range map[string]struct {
		tick int64
		age  uint64
		due  int64
	}{
		"named":               {tick: 18, age: 3, due: 15 + 11},
		"not named":           {age: 3, due: 17 + 11},
		"named but not yet":   {tick: 1000, age: 12, due: 13 + 11},
		"older than the rest": {tick: 10, age: 500, due: 12 + 11},
	} {
		l := lessor.New(100)
		l.Promote(0)
		for l.Now() < 12 {
			l.Tick()
		}
		l.Set(1, 1000, 1)
		k := &leaseLeader{lessor: l}
		for l.Now() < 20 {
			l.Tick()
		}
		k.renew(&touch{tick: c.tick, heard: l.Now()}, []agedID{{2, 0}, {1, c.age}})
		for len(l.Tick()) == 0 {
		}
		if l.Now() != c.due {
			t.Errorf("%s: due at tick %d, want %d", name, l.Now(), c.due)
		}
	}
}

// Between two ticks a report goes out for those who ask the leader something. It does not have who was heard of since
// the last tick, and its confirmation vouches for none of them.
func TestReportBetweenTicksConfirmsForNobodyNew(t *testing.T) {
	r := &reporting{t: t, m: follower(t), nowMS: 1000}
	r.confirm(r.tick(7), 500)
	lastTick := r.nowMS
	r.nowMS += 50
	var fx Effects
	r.m.Step(Time{MonotonicMS: r.nowMS, WallMS: r.nowMS}, LeaseQuery{Number: 1, IDs: []int64{8}}, &fx)
	r.confirm(r.report(&fx), 501)
	if got := r.m.Status().ConfirmedMS; got != lastTick {
		t.Errorf("the leader is taken to know who was heard of before %d ms, want %d, the last tick", got, lastTick)
	}
	r.confirm(r.tick(), 502)
	if got := r.m.Status().ConfirmedMS; got != r.nowMS {
		t.Errorf("after the next tick that is %d ms, want %d", got, r.nowMS)
	}
}

// TestDatesAreNeverEarly lets a member whose clock runs at another rate than the leader's report a touch, after a
// confirmation that it had long before or never, over links of any delay, to a leader whose ticks may come late. The
// session must have its whole TTL by the leader's clock, and little more if nothing came late but the report.
func TestDatesAreNeverEarly(t *testing.T) {
	const tickMS, ttlMS = 100, 3000
	proptest.Check(t, func(t *rapid.T) {
		ms := func(name string, most int64) float64 {
			return float64(rapid.Int64Range(0, most*1000).Draw(t, name)) / 1000
		}
		leaderRate := 1 + float64(rapid.IntRange(-50, 50).Draw(t, "leader's rate"))/1000
		rate := 1 + float64(rapid.IntRange(-50, 50).Draw(t, "member's rate"))/1000
		punctual := rapid.Bool().Draw(t, "punctual")
		clock := func(at float64) Time {
			return Time{MonotonicMS: int64(at * rate), WallMS: 1e9 + int64(at*rate)}
		}
		l, tickAt := lessor.New(tickMS), ms("phase", 100)
		l.Promote(0)
		l.Set(1, ttlMS, 1)
		until := func(at float64) (due bool) {
			for tickAt <= at && !due {
				due = len(l.Tick()) > 0
				if tickAt += tickMS / leaderRate; !punctual && rapid.IntRange(0, 9).Draw(t, "late") == 0 {
					tickAt += ms("lateness", 3000)
				}
			}
			return due
		}
		sent := ms("first report", 500)
		transit := ms("its transit", 800)
		touched := sent + ms("from there to the touch", 900)
		reported := touched + ms("from there to the report", 900)
		arrived := max(sent+transit, reported+ms("its transit", 900))
		r := tickEstimate{now: clock(reported), tickMS: tickMS}
		until(sent + transit)
		confirmed := rapid.Bool().Draw(t, "confirmed")
		if confirmed {
			r.sync = tickSync{1, clock(sent), l.Now()}
			r.tick = r.sync.latest(r.now, tickMS)
		}
		if until(arrived) {
			return // its old time was over
		}
		k := &leaseLeader{lessor: l}
		k.renew(&touch{tick: r.tick, heard: l.Now()}, []agedID{{1, r.age(clock(touched))}})
		end := tickAt
		for !until(end) {
			end = tickAt
		}
		had := (end - touched) * leaderRate
		if had < ttlMS {
			t.Fatalf("ends after %.3f ms of %d", had, ttlMS)
		}
		late := transit + (touched-sent)/4
		if !confirmed {
			late = arrived - reported + (reported-touched)/4
		}
		// The granting of the session at the start gives it time too.
		if most := max(ttlMS+4*tickMS+late*leaderRate, ttlMS+3*tickMS-touched*leaderRate); punctual && had > most {
			t.Fatalf("ends after %.3f ms, want %.3f at most", had, most)
		}
	})
}
