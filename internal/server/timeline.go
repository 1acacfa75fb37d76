package server

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/health"
	"github.com/okapi-kv/okapi/internal/admin/timeline"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/recorder"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// A disk is slow from this mean or this p99 of its syncs on.
const (
	slowSyncMean = 50 * time.Millisecond
	slowSyncP99  = 250 * time.Millisecond
)

// makeTimeline loads the timeline, and adds the server log to it from now on.
func (m *member) makeTimeline() {
	m.timeline, m.peers = timeline.New(m.Config.Name, m.Clock.Now), admin.NewPeers(m.dialPeer)
	m.Log = recorder.Tee(m.Log, m.timeline)
	m.clientEvents = recorder.Clients{Timeline: m.timeline, Self: m.Identity.MemberID, Leads: func() bool { return m.replica.Status().Leads }}
	m.recorder = &recorder.Recorder{
		Timeline: m.timeline,
		File: timeline.File{
			FS:      vfs.WithReserve(m.Directory.FS, m.Config.DiskReserveBytes/4), // A full disk is an event too.
			Name:    filepath.Join(m.Directory.Path, cluster.TimelineFile),
			Cluster: api.ID(m.Identity.ClusterID),
		},
		Linked: func() map[api.ID]time.Time {
			linked := map[api.ID]time.Time{}
			for _, p := range m.transport.Status() {
				if p.Linked {
					linked[api.ID(p.ID)] = p.Since
				}
			}
			return linked
		},
		Send: m.peers.SendTimeline,
		Log:  m.Log,
	}
	if err := m.recorder.File.Load(m.timeline); err != nil {
		m.Log.Info("a part of the timeline cannot be read: only the other members may have those events", "error", err)
	}
	recorder.NoteUncleanStop(m.timeline)
}

func (m *member) dialPeer(ctx context.Context, to api.ID) (net.Conn, error) {
	conn, err := m.transport.DialAPI(ctx, uint64(to))
	if errors.Is(err, transport.ErrNoAPI) {
		err = health.ErrOlder
	}
	return conn, err
}

// noteSyncs records a slow disk, from the syncs since the last sample.
func (m *member) noteSyncs(earlier, now *telemetry.Counts) {
	var syncs telemetry.Counts
	syncs.AddSince(earlier, now)
	if p99 := syncs.Quantile(0.99).Round(time.Millisecond); p99 >= slowSyncP99 || syncs.Mean() >= slowSyncMean {
		m.timeline.Note(timeline.Case{Severity: api.Warning, Text: "the disk is slow", Weight: int64(p99), Details: []string{"p99", p99.String()}})
	}
}

// noteAlarms records on the leader how the alarms have changed. It returns the active ones.
func (m *member) noteAlarms(before []string) (now []string) {
	m.replica.Store().Read(func(v state.View) {
		for _, a := range v.Alarms() {
			now = append(now, alarmName(a.Type))
		}
	})
	note := func(severity, text string, these, except []string) {
		for _, name := range these {
			if !slices.Contains(except, name) && m.replica.Status().Leads {
				m.timeline.Note(timeline.Case{Severity: severity, Text: text, Subject: name, Details: []string{"alarm", name}})
			}
		}
	}
	note(api.Critical, "an alarm is active", now, before)
	note(api.Note, "an alarm has ended", before, now)
	return now
}
