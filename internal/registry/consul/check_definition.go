package consul

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/registry"
	"github.com/okapi-kv/okapi/internal/registry/probe"
)

// checkDefinition is a check as clients send it.
type checkDefinition struct {
	ID, CheckID, ServiceID, Name, Notes, Status, Output string
	probe.Target
	TTL, Interval, Timeout, DeregisterCriticalServiceAfter duration
	SuccessBeforePassing, FailuresBeforeCritical           int
	Scope

	// These are refused.
	Args, ScriptArgs                                                           []string
	Script, DockerContainerID, AliasNode, AliasService, UDP, H2PING, OSService string

	// kind and plan are set by prepare. kind is the Type of the check.
	kind string
	plan *schedule
}

const (
	intervalMin    = time.Second
	timeoutDefault = 10 * time.Second
	timeoutMax     = time.Minute
)

// UnmarshalJSON implements json.Unmarshaler.
func (d *checkDefinition) UnmarshalJSON(raw []byte) error {
	type plain checkDefinition
	return decodeFields(raw, (*plain)(d))
}

// checkDefinitions are the two fields for checks in a registration.
type checkDefinitions struct {
	Check  *checkDefinition
	Checks []*checkDefinition
}

func (d checkDefinitions) all() []*checkDefinition {
	return slices.DeleteFunc(append([]*checkDefinition{d.Check}, d.Checks...), func(one *checkDefinition) bool {
		return one == nil || reflect.ValueOf(*one).IsZero()
	})
}

// prepare validates a check of the agent API, and gives it its kind and plan.
func (c *call) prepare(ctx context.Context, d *checkDefinition) error {
	if len(d.Args)+len(d.ScriptArgs) > 0 || cmp.Or(d.Script, d.DockerContainerID, d.AliasNode, d.AliasService, d.UDP, d.H2PING, d.OSService) != "" {
		return unsupported("a check other than TTL, HTTP, TCP and GRPC")
	}
	kinds := 0
	for kind, is := range map[string]bool{typeTTL: d.TTL != 0, "http": d.HTTP != "", "tcp": d.TCP != "", "grpc": d.GRPC != ""} {
		if is {
			d.kind, kinds = kind, kinds+1
		}
	}
	if kinds != 1 || (d.TTL > 0) == (d.Interval > 0) || d.TTL < 0 || d.TTL > duration(forever) {
		return registry.Invalid("the check %.256q needs either a TTL, or an Interval with one of HTTP, TCP and GRPC", d.CheckID)
	}
	if d.kind == typeTTL {
		return nil
	}
	owner, _ := netip.ParseAddr(c.node) // No address equals an invalid one.
	d.plan = &schedule{
		Probe: probe.Probe{Target: d.Target, Owner: owner}, Successes: d.SuccessBeforePassing, Failures: d.FailuresBeforeCritical,
		Interval: max(time.Duration(d.Interval), intervalMin), Timeout: min(cmp.Or(time.Duration(max(d.Timeout, 0)), timeoutDefault), timeoutMax),
	}
	if n := len(registry.AppendJSON(nil, d.plan)); n > planBytesMax {
		return registry.Invalid("the check %.256q has %d bytes: want at most %d", d.CheckID, n, planBytesMax)
	}
	if err := c.options.Reach.Check(ctx, &d.plan.Probe); err != nil {
		return registry.Invalid("the check %.256q is refused: %v", d.CheckID, err)
	}
	return nil
}

// planBytesMax limits a probe with its headers and body.
const planBytesMax = 8 << 10

// addChecks adds or replaces checks, and writes their keys. A replaced one of the same type keeps its status.
func (c *call) addChecks(ctx context.Context, in *instance, all []*checkDefinition) error {
	for _, d := range all {
		if err := in.define(d); err != nil {
			return err
		}
	}
	if err := registry.CheckSize(new(in.record())); err != nil {
		return err
	}
	for _, d := range all {
		if k := in.check(d.CheckID); d.plan != nil || k.Type == typeTTL && k.Status != probe.Critical {
			if err := c.keepKey(ctx, in.as(c.caller), k, d.plan); err != nil {
				return err
			}
		}
	}
	return nil
}

var errTooManyChecks = registry.Invalid("a service may have at most %d checks", checksMax)

func (in *instance) define(d *checkDefinition) error {
	status := cmp.Or(d.Status, probe.Critical)
	if err := cmp.Or(checkStatus(status), registry.CheckName("CheckID", strings.TrimPrefix(d.CheckID, "service:"))); err != nil {
		return err
	}
	if in.check(d.CheckID) == nil {
		in.Checks = append(in.Checks, check{ID: d.CheckID})
	}
	if len(in.Checks) > checksMax {
		return errTooManyChecks
	}
	k := in.check(d.CheckID)
	if k.Type != d.kind || d.kind == "" {
		*k = check{ID: k.ID, Type: d.kind, CriticalSinceMS: k.CriticalSinceMS}
		k.set(probe.Result{Status: status, Output: d.Output})
	}
	k.Name, k.Notes, k.TTL, k.RemoveAfter = d.Name, d.Notes, time.Duration(d.TTL), time.Duration(max(d.DeregisterCriticalServiceAfter, 0))
	if k.Status == probe.Critical && d.kind != "" { // A program that has just started must not be removed for its last run.
		k.CriticalSinceMS = time.Now().UnixMilli()
	}
	return nil
}

func (c *call) registerCheck(ctx context.Context) (any, error) {
	d := &checkDefinition{}
	switch err := c.decode(d); {
	case err != nil:
		return nil, err
	case d.Name == "":
		return nil, registry.Invalid("a check needs a Name")
	case d.ServiceID == "":
		return nil, unsupported("a check without a ServiceID")
	}
	d.CheckID = cmp.Or(d.ID, d.CheckID, d.Name)
	return nil, c.updateAll(ctx, serviceHandle(c.node, d.ServiceID), unknownService(d.ServiceID), func(in *instance) error {
		if err := c.prepare(ctx, d); err != nil {
			return err
		}
		return c.addChecks(ctx, in, []*checkDefinition{d})
	})
}

func (c *call) deregisterCheck(ctx context.Context) (any, error) {
	return nil, c.removeCheck(ctx, c.node, c.subject)
}

// removeCheck removes a check, if there is one.
func (c *call) removeCheck(ctx context.Context, node, id string) error {
	handle := checkHandle(node, id)
	service, isMaintenance := strings.CutPrefix(id, maintenancePrefix)
	if isMaintenance {
		handle = serviceHandle(node, service)
	}
	err := c.updateAll(ctx, handle, "", func(in *instance) error {
		if isMaintenance {
			in.Override, in.Reason = "", ""
		}
		in.Checks = slices.DeleteFunc(in.Checks, func(k check) bool { return k.ID == id })
		return nil
	})
	if admin.StatusOf(err) == http.StatusNotFound {
		return c.refuseIfHidden(handle)
	}
	return err
}
