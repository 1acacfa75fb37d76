package upkeep

import (
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/boottest"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
	"github.com/okapi-kv/okapi/internal/testkit/waittest"
)

// assembled returns a member that does not run: see boottest.Founded.
func assembled(t testing.TB, cfg config.Config, more func(ids []uint64) []command.Command) *Member {
	t.Helper()
	return newMember(t, boottest.Founded(t, cfg, FoundingSettings, more))
}

// runParts runs the transport and the replica of a member until the test ends, and none of its other loops. It returns
// the group for those that the test needs.
func runParts(t *testing.T, m *Member) *errgroup.Group {
	var parts errgroup.Group
	t.Cleanup(func() { _ = parts.Wait() }) // They end with the error of the context.
	parts.Go(func() error { return m.transport.Run(t.Context()) })
	parts.Go(func() error { return m.replica.Run(t.Context(), namedTransport{m.transport, &m.Config}) })
	return &parts
}

// running returns a member that founds a cluster, and runs its loops until the test ends.
func running(t *testing.T, flags ...string) *Member {
	t.Helper()
	cfg := load(t, append(flags, "data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3")...)
	m := newMember(t, boottest.Start(t, cfg, clock.Real{}))
	loops, ctx := errgroup.WithContext(t.Context())
	for _, loop := range m.Loops() {
		loops.Go(func() error { return loop(ctx) })
	}
	t.Cleanup(func() { must(t, loops.Wait()) })
	waittest.Until(t, "the member is cleared", func() bool { return wait.IsClosed(m.Cleared()) })
	if !m.Publish(ctx, ctx) {
		t.Fatal("it ended instead of serving")
	}
	return m
}

func newMember(t testing.TB, from *boot.Member) *Member {
	t.Helper()
	r, err := replica.New(replica.Options{
		ID:              from.Identity.MemberID,
		Incarnation:     from.Starts,
		Disk:            from.Disk,
		Clock:           from.Clock,
		Logger:          from.Log,
		TickMS:          from.Config.HeartbeatIntervalMS,
		ElectionTicks:   10,
		SnapshotBytes:   uint64(from.Config.SnapshotBytes),
		ReapInterval:    from.Config.ReapInterval,
		BudgetBytes:     replica.DefaultBudgetBytes,
		MaxCommandBytes: 1 << 20,
		Bootstrap:       command.Bootstrap{Settings: FoundingSettings(from), Founders: from.Founding.Names()},
		Metrics:         telemetry.NewMetrics(telemetry.Labels{}),
	})
	if err != nil {
		t.Fatal(err)
	}
	m, _ := New(Options{Started: from, Replica: r, Links: transport.Options{
		Identity:       transport.Identity{ClusterID: from.Identity.ClusterID, MemberID: from.Identity.MemberID},
		Listener:       from.Ports.Peer,
		AdvertiseURLs:  from.Config.InitialAdvertisePeerURLs,
		Handler:        r,
		Logger:         from.Log,
		Directory:      from.Identity.Directory,
		Starts:         from.Starts,
		Feature:        command.LevelNewest,
		KnowsDirectory: from.PeerDirectories.LastConnectedWith,
	}})
	return m
}

var (
	load        = servertest.Load
	ensemble    = servertest.Ensemble
	must        = servertest.Must
	freeAddress = porttest.FreeAddress
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
