package consul

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// check is the part of a check that is in the entry of its service, which all its callers may read.
type check struct {
	ID, Name, Status string
	Notes, Output    string `json:",omitempty"`
	// Type is typeTTL, http, tcp or grpc. It is empty if only catalog/register sets the status.
	Type             string        `json:",omitempty"`
	TTL, RemoveAfter time.Duration `json:",omitempty"`
	CriticalSinceMS  int64         `json:",omitempty"`
	// Token is random, and leads to the key of the check. It changes with each new key.
	Token string `json:",omitempty"`
}

// checkKey is the value of a check's key. Clients have no permission there, so they can neither forge the owner of a
// probe nor read its headers. Each key has a lease, so that an undo leaves it alone. A report renews that of its check.
type checkKey struct {
	Entry, Token string
	Probe        *schedule     `json:",omitempty"`
	TTL          time.Duration `json:",omitempty"`
}

// schedule says when to probe, and how many equal results change the status.
type schedule struct {
	probe.Probe
	Interval, Timeout   time.Duration
	Successes, Failures int
}

const (
	typeTTL        = "ttl"
	checkPrefix    = "consul.checks/"
	checksMax      = 16
	outputBytesMax = 512
)

// key depends on the entry, so another entry cannot use it by copying the token.
func (k *check) key(who admin.Registrant) string {
	sum := sha256.Sum256([]byte(who.Path() + "/" + k.Token))
	return checkPrefix + hex.EncodeToString(sum[:16])
}

// set records a result. An output stays until the status changes, because it often has a time or a counter.
func (k *check) set(result probe.Result) {
	if k.Status == result.Status && k.Output != "" {
		return
	}
	k.Status, k.Output = result.Status, strings.ToValidUTF8(result.Output[:min(len(result.Output), outputBytesMax)], "")
	if k.CriticalSinceMS = cmp.Or(k.CriticalSinceMS, time.Now().UnixMilli()); k.Status != probe.Critical {
		k.CriticalSinceMS = 0
	}
}

func (s *Server) readKey(key string) (stored checkKey, is bool) {
	err := json.Unmarshal(s.ownKey(key).Data, &stored)
	return stored, err == nil
}

// keepKey renews the key of a check, or writes a new one. plan is nil for a TTL check. The checker deletes old keys.
func (s *Server) keepKey(ctx context.Context, who admin.Registrant, k *check, plan *schedule) error {
	value := func() []byte { return registry.AppendJSON(nil, checkKey{who.Path(), k.Token, plan, k.TTL}) }
	if old := s.ownKey(k.key(who)); bytes.Equal(old.Data, value()) {
		if plan != nil {
			return nil
		}
		if isKept, err := s.renew(ctx, itself(), old.Owner); isKept || err != nil {
			return err
		}
	}
	k.Token = rand.Text()
	_, err := s.create(ctx, itself(), &command.Put{Key: k.key(who), Value: value()}, cmp.Or(k.TTL, forever))
	return err
}

func worstOf(checks []check) string {
	worst := probe.Passing
	for i := range checks {
		if worst != probe.Critical && checks[i].Status != probe.Passing {
			worst = checks[i].Status
		}
	}
	return worst
}

func checkStatus(text string) error {
	if text != probe.Passing && text != probe.Warning && text != probe.Critical {
		return registry.Invalid("Status %.40q: want passing, warning or critical", text)
	}
	return nil
}

func reportAs(status string) handler {
	return func(c *call, ctx context.Context) (any, error) {
		return nil, c.report(ctx, probe.Result{Status: status, Output: c.query.Get("note")})
	}
}

func (c *call) updateCheck(ctx context.Context) (any, error) {
	var result probe.Result
	if err := c.decode(&result); err != nil {
		return nil, err
	}
	return nil, c.report(ctx, result)
}

// report is the heartbeat of a TTL check.
func (c *call) report(ctx context.Context, result probe.Result) error {
	if err := checkStatus(result.Status); err != nil {
		return err
	}
	return c.updateAll(ctx, checkHandle(c.node, c.subject), unknownCheck(c.subject), func(in *instance) error {
		k := in.check(c.subject)
		if k == nil || k.Type != typeTTL {
			return registry.Refuse(http.StatusNotFound, "%.256q is no TTL check", c.subject)
		}
		k.set(result)
		return c.keepKey(ctx, in.as(c.caller), k, nil)
	})
}

func unknownCheck(id string) string { return fmt.Sprintf("Unknown check ID %.256q", id) }
