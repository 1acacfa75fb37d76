// Package boottest starts members in memory, for the tests of what comes after a start.
package boottest

import (
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
	"github.com/okapi-kv/okapi/internal/server/listen"
	"github.com/okapi-kv/okapi/internal/support/clock"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// Start returns a founder of --initial-cluster, without asking the other founders. Its only port is for members.
func Start(t testing.TB, cfg config.Config, now clock.Clock) *boot.Member {
	t.Helper()
	founding, err := cluster.DeriveFounding(join.FoundingFlags(cfg))
	servertest.Must(t, err)
	id, agreed := servertest.Founder(&founding, cfg.Name)
	d := cluster.Directory{FS: vfs.NewMem(1), Path: config.DataFolder(&cfg)}
	servertest.Must(t, d.CreateWith(id, func() error { return d.SaveAcceptor(agreed) }))
	anyPort := func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }
	statefulSet := cfg.StatefulSet
	cfg.StatefulSet = "" // The start would wait for the Kubernetes API.
	m, err := boot.Start(t.Context(), boot.Options{
		Config:   cfg,
		Log:      slog.New(slog.DiscardHandler),
		Clock:    now,
		Network:  listen.Network{Listen: anyPort},
		FS:       d.FS,
		InMemory: true,
	})
	servertest.Must(t, err)
	t.Cleanup(func() { _ = m.End(nil) })
	m.Config.StatefulSet = statefulSet
	peer := m.Ports.Peer
	m.Ports.Peer = nil
	m.Ports.Close()
	m.Ports, m.Network = listen.Ports{Peer: peer}, listen.Network{}
	return m
}

// Founded is Start with a clock that stands still, and with the first commands of a cluster applied. more returns
// further ones, from the ids of the members in the order of their names. It may be nil.
func Founded(t testing.TB, cfg config.Config, settings func(*boot.Member) command.Settings, more func(ids []uint64) []command.Command) *boot.Member {
	t.Helper()
	m := Start(t, cfg, clock.NewManual(time.Unix(1_700_000_000, 0)))
	all := []command.Command{
		&command.Bootstrap{Settings: settings(m), Founders: m.Founding.Names()},
		&command.SetLevel{Level: command.LevelClickHouse},
	}
	if more != nil {
		var ids []uint64
		byName := func(a, b state.Member) int { return strings.Compare(a.Name, b.Name) }
		for _, one := range slices.SortedFunc(slices.Values(m.Founding.Members), byName) {
			ids = append(ids, one.ID)
		}
		all = append(all, more(ids)...)
	}
	for _, c := range all {
		index, _ := m.Disk.Machine.Index()
		batch := command.Batch{Time: m.Clock.Now().UnixMilli(), Proposals: []command.Proposal{{Command: c}}}
		var out state.Output
		m.Disk.Machine.Apply(&state.Entry{Index: index + 1, Term: 2, Batch: batch}, &out, nil)
		if code := out.Results[0].Code; code != state.OK {
			t.Fatalf("%T: %v", c, code)
		}
	}
	return m
}
