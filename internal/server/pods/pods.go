// Package pods reads the StatefulSet of a member from the Kubernetes API.
//
// The members of a cluster may be the pods of a Kubernetes StatefulSet (--statefulset). Operators can change their
// number (spec.replicas) at any time. So a member reads it when it needs it: without data, to know which members to
// ask; and when it is stopped, to know whether its pod will come back, and whether the others can do without it.
package pods

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/wait"
)

const (
	// PollInterval is the time between two requests for the number of pods.
	PollInterval = time.Second
	// logInterval is the time between two warnings of Find.
	logInterval = 30 * time.Second
)

// Find returns the members that the StatefulSet is to have, and those that it will remove. It tries until ctx ends.
func Find(ctx context.Context, cfg *config.Config, log *slog.Logger) (staying, leaving []config.Member, err error) {
	for loggedAt := (time.Time{}); ctx.Err() == nil; wait.Sleep(ctx, PollInterval) {
		p, err := OwnAPI().Pods(ctx, cfg.StatefulSet)
		if err == nil && !p.Deleted {
			for ordinal := p.First; ordinal < p.End; ordinal++ {
				staying = append(staying, Member(cfg, ordinal))
			}
			for _, ordinal := range p.Leftover() {
				leaving = append(leaving, Member(cfg, ordinal))
			}
			return staying, leaving, nil
		}
		if time.Since(loggedAt) > logInterval {
			loggedAt = time.Now()
			log.Warn("this member has no data and waits: it cannot read its StatefulSet from the Kubernetes API", "statefulset", cfg.StatefulSet, "reason", err)
		}
	}
	return nil, nil, ctx.Err()
}

// Member returns the member that runs in the pod of an ordinal. Its peer URLs are those of this one, with the name
// of the other pod.
func Member(cfg *config.Config, ordinal int) config.Member {
	one := config.Member{Name: cfg.StatefulSet + "-" + strconv.Itoa(ordinal)}
	for _, url := range cfg.InitialAdvertisePeerURLs {
		one.PeerURLs = append(one.PeerURLs, strings.Replace(url, "://"+cfg.Name+".", "://"+one.Name+".", 1))
	}
	return one
}
