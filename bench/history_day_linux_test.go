package bench

import (
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/disk/snapshot"
	"github.com/okapi-kv/okapi/internal/replica/apply"
	"github.com/okapi-kv/okapi/internal/replica/archive"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/consensus"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

var historyRate = flag.Int("history.rate", 50, "how many writes a second the day of TestHistoryDay has")

const (
	// lostNodes is how many znodes are removed in the middle of the day.
	lostNodes = 10_000
	// dayTerm is above the term of the member whose directory gets the day.
	dayTerm = 100
)

// TestHistoryDay runs commands at a member with a million znodes and a day of history on its disk, and prints their
// costs. The member has just started, so each command that meets a removed znode must look for its last access list.
func TestHistoryDay(t *testing.T) {
	wanted(t)
	binary := build(t)
	m := startCluster(t, binary, 1)[0]
	backup := filepath.Join(t.TempDir(), "empty.snap")
	outputOf(t, m, binary, "snapshot save "+backup)
	m.stop()
	end := time.Now()
	newDay(t, m.dir, backup, end.Add(-24*time.Hour)).write()
	debug.FreeOSMemory()
	m.again()
	m.waitReady()
	m.settle()
	_, size := m.memory()
	parts, _ := filepath.Glob(filepath.Join(m.dir, "archive", "*.log"))
	t.Logf("history: a day of %d writes a second has %d parts and %d MiB; the member takes %d MiB", *historyRate, len(parts), historyBytes(t, m)>>20, size>>20)

	ago := func(hours time.Duration) string { return end.Add(-hours * time.Hour).UTC().Format(time.RFC3339) }
	for _, line := range []string{
		"log -r /bench", "get /config --at " + ago(20), "log /config", "log " + path(7), "log /lost/7", "log /bench",
		"diff -r /bench --names --from " + ago(9) + " --to " + ago(8), "log -r /lost", "restore -r /lost --yes --at " + ago(13),
	} {
		// The peak of a command counts the memory that this process had when it started it, which is much here.
		cost := regexp.MustCompile(`client \d+ MiB and`).ReplaceAllString(giveCommand(t, m, binary, line), "client")
		peak, _ := m.memory()
		t.Logf("history: okapi %s: %s; its peak is %d MiB", line, cost, peak>>20)
	}
	var lost struct {
		Children int `json:"children"`
	}
	if getJSON(t, m, "item?name=/lost", &lost); lost.Children != lostNodes {
		t.Errorf("%d znodes are back, want %d", lost.Children, lostNodes)
	}
	readBesideWriters(t, m, binary, size, func(i int) string {
		return []string{"log ", "get --at " + ago(20) + " "}[i%2] + path(i)
	})
}

// day writes the snapshots and the parts that a single member has after a day. Its clock is the time of its entries.
type day struct {
	t      *testing.T
	dir    string
	m      *state.Machine
	conf   *raftpb.ConfState
	out    state.Output
	random *rand.Rand
	now    time.Time

	from    apply.Point     // the newest snapshot
	entries []*raftpb.Entry // since then
	logged  uint64          // their size
	history *archive.Archive
}

// newDay begins with the first snapshot of a data directory, and takes the settings from a backup of its member.
func newDay(t *testing.T, dir, backup string, begin time.Time) *day {
	d := &day{t: t, dir: dir, random: rand.New(rand.NewPCG(1, 2)), now: begin}
	first, err := snapshot.List(vfs.OS(), filepath.Join(dir, "snap"))
	d.must(err)
	d.m, d.conf, err = apply.ReadSnapshot(vfs.OS(), first[0].Name, 1)
	d.must(err)
	saved, err := apply.ReadBackup(vfs.OS(), backup, 1)
	d.must(err)
	settings, _ := saved.View().Settings()
	d.apply(command.Caller{}, &command.Bootstrap{Settings: settings})
	d.apply(command.Caller{}, &command.SetLevel{Level: command.LevelNewest})
	return d
}

// write creates the znodes, and then sets one at a time, drawn at random. /config is created after two hours, and set
// twice. /lost is removed at noon.
func (d *day) write() {
	client := command.Caller{Protocol: command.Etcd}
	for i := range million {
		d.apply(client, d.put(path(i)))
	}
	for i := range lostNodes {
		d.apply(client, d.put(fmt.Sprint("/lost/", i)))
	}
	d.snapshot()
	d.openHistory()
	for hour := range 24 {
		switch hour {
		case 2, 10, 18:
			d.apply(client, d.put("/config"))
		case 12:
			d.apply(client, &command.DeleteRange{Key: "/zk/lost/", End: "/zk/lost0"})
		}
		for range 3600 * *historyRate {
			d.now = d.now.Add(time.Second / time.Duration(*historyRate))
			d.apply(client, d.put(path(d.random.IntN(million))))
			if d.due() {
				d.archive()
			}
		}
	}
	d.archive()
}

// put returns a write of a znode. Its value has random letters, as those of okapi bench have.
func (d *day) put(name string) *command.Put {
	value := make([]byte, valueBytes)
	for i, bits := 0, uint64(0); i < len(value); i, bits = i+1, bits/26 {
		if i%12 == 0 {
			bits = d.random.Uint64()
		}
		value[i] = byte('a' + bits%26)
	}
	return &command.Put{Key: "/zk" + name, Value: value}
}

// apply applies an entry with one command.
func (d *day) apply(caller command.Caller, c command.Command) {
	index, _ := d.m.Index()
	e := state.Entry{Index: index + 1, Term: dayTerm, Batch: command.Batch{Time: d.now.UnixMilli(), Proposals: []command.Proposal{{Caller: caller, Command: c}}}}
	if d.from.Index > 0 {
		entry := &raftpb.Entry{Index: new(e.Index), Term: new(e.Term), Data: command.AppendBatch(nil, &e.Batch)}
		d.entries, d.logged = append(d.entries, entry), d.logged+consensus.EntryBytes(entry)
	}
	if d.m.Apply(&e, &d.out, nil); d.out.Results[0].Code != state.OK {
		d.t.Fatalf("%T: %v", c, d.out.Results[0].Code)
	}
	if d.history == nil {
		d.m.Reclaim(entryOps, math.MaxUint64)
		return
	}
	if e.Index%10 == 0 {
		d.history.UpdateIndex(d.t.Context())
	}
	d.m.Reclaim(entryOps, d.history.Indexed())
}

// due reports whether a single member with the default settings would take a snapshot.
func (d *day) due() bool {
	if len(d.entries)%blockOps != 0 {
		return false
	}
	least := max(config.Default().SnapshotBytes, d.m.View().Sizes().TreeLive/2)
	return d.logged >= uint64(least+least/2)
}

// openHistory opens the archive, which begins at the last snapshot.
func (d *day) openHistory() {
	identity, err := cluster.Directory{FS: vfs.OS(), Path: d.dir}.Load()
	d.must(err)
	d.history, err = archive.Open(archive.Options{
		FS: vfs.OS(), Dir: d.dir, SnapshotDir: filepath.Join(d.dir, "snap"), Log: dayLog{day: d}, Logger: slog.Default(), Age: config.Default().History,
		Cluster: identity.ClusterID, LastEdit: func() uint64 { return 0 }, Read: func(fn func(state.View)) { fn(d.m.View()) },
	}, d.from)
	d.must(err)
}

// dayLog has the entries since the last part.
type dayLog struct {
	consensus.LogReader
	day *day
}

func (dayLog) Bounds() (first, last uint64) { return 0, math.MaxUint64 }

func (l dayLog) Scan(_, _ uint64, fn func([]*raftpb.Entry) error) error { return fn(l.day.entries) }

// archive writes a snapshot, and the part that ends at it.
func (d *day) archive() {
	d.history.FlushIndex(d.t.Context())
	d.snapshot()
	d.history.Add(d.from, true)
	d.entries, d.logged = nil, 0
}

func (d *day) snapshot() {
	identity, err := cluster.Directory{FS: vfs.OS(), Path: d.dir}.Load()
	d.must(err)
	meta := apply.SnapshotMeta(d.m.View(), d.conf)
	meta.Cluster = identity.ClusterID
	w, err := snapshot.Create(vfs.OS(), filepath.Join(d.dir, "snap"), meta)
	d.must(err)
	d.must(errors.Join(d.m.Export(d.m.View(), w), w.Commit()))
	d.from = apply.PointOf(d.m)
}

func (d *day) must(err error) {
	if err != nil {
		d.t.Helper()
		d.t.Fatal(err)
	}
}
