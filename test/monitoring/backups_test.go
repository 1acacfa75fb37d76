package monitoring

import (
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

// TestBackupPlaceFails gives a member a place that it cannot write to, and then repairs the place.
func TestBackupPlaceFails(t *testing.T) {
	t.Parallel()
	obstacle := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(obstacle, nil, 0o600))
	c := harness.NewCluster(t, tools, 1, "--backup-to", filepath.Join(obstacle, "backups"))
	c.Start()
	m := c.Members[0]
	shows(t, m, "okapi_backup_problem 1")
	p := watch(t, m)
	for range 7 {
		p.step(4 * time.Minute)
	}
	p.wantOfBackups("a file in the way of the folder", "OkapiBackupFailing")

	must(t, os.Remove(obstacle))
	waittest.Eventually(t, "the backups work", func() string {
		if size(t, m, "okapi_backup_verified_timestamp_seconds") == 0 || size(t, m, "okapi_last_backup_timestamp_seconds") == 0 || size(t, m, "okapi_backup_problem") != 0 {
			return "they are not complete and tested"
		}
		return ""
	})
	for range 3 {
		p.step(4 * time.Minute)
	}
	p.wantOfBackups("the file is removed")
}

// backupMetrics is what a member says about its backups. Real members cannot be made to hang for an hour, or to test
// their backups days later.
type backupMetrics struct {
	enabled, lag, problem, failed int
	verified                      int64
}

// showBackups moves the clock by some minutes. In each of them, the members have these metrics.
func (p *prometheus) showBackups(minutes int, members ...backupMetrics) {
	p.t.Helper()
	for range minutes {
		p.now = p.now.Add(time.Minute)
		into := p.db.Appender(p.t.Context())
		for i, b := range members {
			p.store(into, p.members[i], fmt.Sprintf(
				"okapi_backup_enabled %d\nokapi_backup_lag_seconds %d\nokapi_backup_problem %d\nokapi_backup_verify_failed %d\nokapi_backup_verified_timestamp_seconds %d\n",
				b.enabled, b.lag, b.problem, b.failed, b.verified))
		}
		must(p.t, into.Commit())
		p.evaluate()
	}
}

// wantOfBackups is like want, but ignores alerts that are not about backups.
func (p *prometheus) wantOfBackups(when string, alerts ...string) {
	p.t.Helper()
	var got []string
	for name := range p.firing() {
		if strings.HasPrefix(name, "OkapiBackup") {
			got = append(got, name)
		}
	}
	if slices.Sort(got); !slices.Equal(got, alerts) {
		p.t.Errorf("%s: %q fire, want %q", when, got, alerts)
	}
}

// watchTwo makes a Prometheus at a fixed time, for two members that do not run.
func watchTwo(t *testing.T) *prometheus {
	t.Helper()
	p := watch(t, &harness.Member{Name: "n1"}, &harness.Member{Name: "n2"})
	p.now = time.Date(2026, 1, 31, 12, 0, 30, 0, time.UTC)
	return p
}

// TestBackupsBehind: a failure counts on through changes of the leader, whatever each leader's trouble is.
func TestBackupsBehind(t *testing.T) {
	t.Parallel()
	p := watchTwo(t)
	tested := p.now.Unix()
	follower, without := backupMetrics{enabled: 1, lag: -1}, backupMetrics{lag: -1}
	leader := func(lag int) backupMetrics { return backupMetrics{enabled: 1, lag: lag, verified: tested} }
	failing := backupMetrics{enabled: 1, lag: 2, problem: 1}

	p.showBackups(20, leader(60), follower)
	p.want("a minute behind")
	p.showBackups(8, failing, follower)
	for range 12 {
		p.showBackups(1, leader(2), follower)
		p.want("a failure of eight minutes")
	}
	p.showBackups(8, leader(61), follower)
	p.showBackups(2, follower, leader(30))
	p.showBackups(8, follower, leader(61))
	p.want("two leaders that are behind, one after the other", "OkapiBackupFailing")
	p.showBackups(2, leader(30), follower)
	p.want("a new leader that is not behind yet", "OkapiBackupFailing")
	p.showBackups(8, failing, follower)
	p.want("old files cannot be removed", "OkapiBackupFailing")
	p.showBackups(8, follower, without)
	p.want("a leader without --backup-to", "OkapiBackupFailing")
	p.showBackups(7, without, without)
	p.want("the backups are turned off")
}

// TestBackupTests: a test that has failed is reported until one passes, and so is one that is not made.
func TestBackupTests(t *testing.T) {
	t.Parallel()
	p := watchTwo(t)
	follower := backupMetrics{enabled: 1, lag: -1}
	leader := backupMetrics{enabled: 1}
	p.showBackups(55, leader, follower)
	p.want("the first test takes long")
	p.showBackups(10, leader, follower)
	p.want("the first test takes more than an hour", "OkapiBackupTestLate")
	leader.verified = p.now.Unix()
	p.showBackups(1, leader, follower)
	p.want("it has passed")

	p.now = p.now.Add(24 * time.Hour)
	p.showBackups(1, backupMetrics{enabled: 1, failed: 1, verified: leader.verified}, follower)
	p.want("the next test has failed", "OkapiBackupTestFailed")
	p.showBackups(170, follower, leader)
	p.want("a new leader that has made no test yet", "OkapiBackupTestFailed")
	p.showBackups(10, follower, leader)
	p.want("27 hours without a test that has passed", "OkapiBackupTestFailed", "OkapiBackupTestLate")
	leader.verified = p.now.Unix()
	p.showBackups(1, follower, leader)
	p.want("a test has passed again")
}
