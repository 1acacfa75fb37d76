package robustness

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// damageCase is one damage to the directory of a stopped member, with the error that the next start must print. If
// refusal is "", the member must serve.
type damageCase struct {
	what, refusal string
	do            func(d *damager)
}

// damager damages the directory of one member of a cluster, and repairs it by "okapi member".
type damager struct {
	*operator
	victim *harness.Member
	// before is a copy of the directory from before the last start.
	before string
	copied []byte // of the last segment, before the last writes
	writes int
}

func damageCases() []damageCase {
	return []damageCase{
		{"log: a bit of the first record flipped", "/wal/SEGMENT is damaged at offset 4096: ", func(d *damager) { d.change("wal/*.wal", func(b []byte) []byte { b[4200] ^= 1; return b }) }},
		{"log: the header overwritten", "/wal/SEGMENT is damaged at offset 0: ", func(d *damager) {
			d.change("wal/*.wal", func(b []byte) []byte { copy(b, bytes.Repeat([]byte("garbage "), 64)); return b })
		}},
		{"log: a sector of the last record lost", "but it had batch", func(d *damager) {
			d.change("wal/*.wal", func(b []byte) []byte { clear(b[written(b)-512 : written(b)]); return b })
		}},
		{"log: truncated in the last record", "the file was truncated", func(d *damager) { d.change("wal/*.wal", func(b []byte) []byte { return b[:written(b)-512] }) }},
		{"log: a bit of the zeros behind the end flipped", "/wal/SEGMENT is damaged at offset ", func(d *damager) {
			d.change("wal/*.wal", func(b []byte) []byte { b[len(b)-5000] ^= 1; return b })
		}},
		{"log: removed", "has lost its log (no file in ", func(d *damager) { d.must(os.Remove(d.newest("wal/*.wal"))) }},
		{"log: an older copy", "synced data is gone, or the file is an older copy", func(d *damager) {
			d.change("wal/*.wal", func([]byte) []byte { return d.copied })
		}},
		{"snapshot: a bit in the middle flipped", ".snap is damaged at offset ", func(d *damager) { d.change("snap/*.snap", func(b []byte) []byte { b[len(b)/2] ^= 1; return b }) }},
		{"snapshot: truncated", ".snap is damaged at offset ", func(d *damager) { d.change("snap/*.snap", func(b []byte) []byte { return b[:len(b)/2] }) }},
		{"identity: a bit flipped", "/okapi.identity is damaged at offset 0: ", func(d *damager) {
			d.change("okapi.identity", func(b []byte) []byte { b[90] ^= 1; return b })
		}},
		{"count of starts: removed", "replace this member by a new one (okapi member replace)", func(d *damager) {
			d.must(os.Remove(filepath.Join(d.victim.DataDir, "okapi.starts")))
		}},
		{"directory: as it was before the last start", "replace this member by a new one (okapi member replace)", func(d *damager) {
			d.empty(d.victim)
			d.must(harness.CopyData(d.victim.DataDir, d.before))
		}},
		{"memory of the others: removed", "", func(d *damager) { d.must(os.Remove(filepath.Join(d.victim.DataDir, "okapi.peers"))) }},
		{"note of the end of the log: overwritten", "", func(d *damager) { d.change("wal/end", func(b []byte) []byte { clear(b); return b }) }},
	}
}

// TestDamagedDirectory damages the files of a stopped member, one after the other, and starts it again. It must serve
// as before, or end with status 1 and a line that names file and offset, or the procedure. In that case it is replaced
// as docs/operating/damage.md says, while the others serve, and at the end all members have the same data. The only
// member of a cluster must also refuse to start rather than lose data.
func TestDamagedDirectory(t *testing.T) {
	start := time.Now()
	cluster := harness.NewCluster(t, tools, 3, "--snapshot-bytes", "1MiB", "--log-level", "info")
	cluster.Start()
	o := &operator{t: t, cluster: cluster, serving: slices.Clone(cluster.Members)}
	d := &damager{operator: o, victim: cluster.Members[2]}
	d.write(48, 64<<10) // enough for a snapshot
	refused, served := 0, 0
	for _, c := range damageCases() {
		d.rest()
		c.do(d)
		d.victim.Start()
		if c.refusal == "" {
			d.victim.WaitReady()
			served++
			t.Logf("damage: %s: serves, nothing lost", c.what)
		} else {
			d.victim.WaitRefused(strings.ReplaceAll(c.refusal, "SEGMENT", filepath.Base(d.newestOr("wal/*.wal"))))
			refused++
			d.replace()
			t.Logf("damage: %s: refused and replaced", c.what)
		}
		compareMembers(t.Context(), t, "damage", cluster.Members)
	}
	alone := damageAlone(t)
	t.Logf("damage: %d refused with file and offset, or the procedure, and replaced; %d served as before; alone: %d refused; in %v",
		refused, served, alone, time.Since(start).Round(time.Second))
	cluster.Terminate()
}

// damageAlone puts an older copy of the log into the directory of a single member. No other member can notice that.
func damageAlone(t *testing.T) (refused int) {
	t.Helper()
	cluster := harness.NewCluster(t, tools, 1, "--log-level", "info")
	cluster.Start()
	d := &damager{operator: &operator{t: t, cluster: cluster, serving: cluster.Members}, victim: cluster.Members[0]}
	d.write(10, 100)
	d.copied = d.read("wal/*.wal")
	d.write(10, 100)
	d.victim.Terminate()
	now := d.read("wal/*.wal")
	d.change("wal/*.wal", func([]byte) []byte { return d.copied })
	d.victim.Start()
	d.victim.WaitRefused("synced data is gone, or the file is an older copy")
	d.change("wal/*.wal", func([]byte) []byte { return now })
	d.victim.Start()
	d.victim.WaitReady()
	d.victim.Terminate()
	return 1
}

// rest starts the member again, keeps a copy of its directory from before that start, writes, and stops it.
func (d *damager) rest() {
	d.t.Helper()
	d.victim.Terminate()
	d.before = filepath.Join(d.t.TempDir(), "before")
	d.must(harness.CopyData(d.before, d.victim.DataDir))
	d.victim.Start()
	d.victim.WaitReady()
	d.copied = d.read("wal/*.wal")
	d.write(10, 100)
	d.victim.Terminate()
}

// write puts keys through the victim, so that it has them.
func (d *damager) write(n, bytes int) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	c := dialFrom(d.t, d.victim)
	for range n {
		d.writes++
		if _, err := c.Put(ctx, fmt.Sprintf("key%06d", d.writes), strings.Repeat("v", bytes)); err != nil {
			d.t.Fatalf("put: %v", err)
		}
	}
}

// replace replaces the member as docs/operating/damage.md says.
func (d *damager) replace() {
	d.t.Helper()
	m := d.victim
	d.serving = d.cluster.Others(m)
	d.empty(m)
	m.Join(d.startFlags(d.run("replace", m.Name, m.Name, "--peer-urls", "http://"+m.Peer))...)
	m.Start()
	d.run("promote", m.Name)
	m.WaitReady()
}

// newest returns the last file that matches a pattern. newestOr returns "" if there is none.
func (d *damager) newest(pattern string) string {
	d.t.Helper()
	name := d.newestOr(pattern)
	if name == "" {
		d.t.Fatalf("%s has no %s", d.victim.DataDir, pattern)
	}
	return name
}

func (d *damager) newestOr(pattern string) string {
	d.t.Helper()
	names, err := filepath.Glob(filepath.Join(d.victim.DataDir, pattern))
	d.must(err)
	if len(names) == 0 {
		return ""
	}
	return slices.Max(names)
}

func (d *damager) read(pattern string) []byte {
	d.t.Helper()
	b, err := os.ReadFile(d.newest(pattern))
	d.must(err)
	return b
}

// change changes the content of the last file that matches a pattern.
func (d *damager) change(pattern string, how func([]byte) []byte) {
	d.t.Helper()
	d.must(os.WriteFile(d.newest(pattern), how(d.read(pattern)), 0o600))
}

func (d *damager) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// written returns where the zeros of a segment begin, rounded up to sectors.
func written(segment []byte) int {
	return (len(bytes.TrimRight(segment, "\x00")) + 511) / 512 * 512
}

// TestDamageFoundForLaggingMember: a member that lags makes the leader read its old log. The leader must replace the
// damaged segment, or its next start fails. The backups may still need the later ones.
func TestDamageFoundForLaggingMember(t *testing.T) {
	for _, history := range []string{"0", "24h"} {
		t.Run(history, func(t *testing.T) { replaceDamagedLog(t, history, "wal/*1.wal").newest("wal/*2.wal") })
	}
}

// TestMoreDamageIsFound: the leader also replaces a damaged segment that the lagging member has not asked for.
func TestMoreDamageIsFound(t *testing.T) {
	for _, history := range []string{"0", "24h"} {
		t.Run(history, func(t *testing.T) { replaceDamagedLog(t, history, "wal/*1.wal", "wal/*2.wal") })
	}
}

// replaceDamagedLog damages segments of a running leader, lets a member catch up, and restarts the leader.
func replaceDamagedLog(t *testing.T, history string, segments ...string) *damager {
	t.Helper()
	cluster := harness.NewCluster(t, tools, 3, "--history", history, "--snapshot-bytes", "1GiB", "--log-level", "info")
	cluster.Start()
	leader := cluster.Leader()
	lags := cluster.Others(leader)[0]
	lags.Terminate()
	d, client, value := &damager{operator: &operator{t: t}, victim: leader}, dialFrom(t, leader), make([]byte, 400_000)
	for range 200 { // more than a segment holds
		_, _ = rand.Read(value) // The log is compressed. There is no error.
		_, err := client.Put(t.Context(), "key", string(value))
		d.must(err)
	}
	for _, pattern := range segments {
		segment, err := os.OpenFile(d.newest(pattern), os.O_WRONLY, 0)
		d.must(err)
		_, err = segment.WriteAt([]byte("damaged!"), 1_000_000)
		d.must(errors.Join(err, segment.Close()))
	}
	lags.Start()
	waittest.Until(t, "the leader has replaced its log", func() bool { return leader.Logged("the damaged part of the log is replaced") != "" })
	leader.Terminate()
	leader.Start()
	leader.WaitReady()
	lags.WaitReady()
	compareMembers(t.Context(), t, "damage", cluster.Members)
	return d
}
