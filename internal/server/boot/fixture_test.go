package boot

import (
	"log/slog"
	"testing"

	"go.uber.org/goleak"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/testkit/porttest"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// founderOf returns a founder of --initial-cluster that has opened its data in memory.
func founderOf(t *testing.T, cfg config.Config) *startingMember {
	t.Helper()
	founding, err := cluster.DeriveFounding(join.FoundingFlags(cfg))
	must(t, err)
	m := &startingMember{Member: Member{
		Config:    cfg,
		Log:       slog.New(slog.DiscardHandler),
		Clock:     clock.Real{},
		Directory: cluster.Directory{FS: vfs.NewMem(1), Path: cfg.DataDir},
		Founding:  founding,
	}}
	m.Identity, m.Agreed = servertest.Founder(&founding, cfg.Name)
	t.Cleanup(m.close)
	must(t, m.makeDirectory(), m.openDisk())
	return m
}

var (
	load        = servertest.Load
	ensemble    = servertest.Ensemble
	must        = servertest.Must
	writeFile   = servertest.WriteFile
	readFile    = servertest.ReadFile
	writeIn     = servertest.WriteIn
	entries     = servertest.Entries
	freeAddress = porttest.FreeAddress
)

func TestMain(m *testing.M) {
	effort.Parallel(16)
	servertest.TempDirInMemory()
	goleak.VerifyTestMain(m)
}
