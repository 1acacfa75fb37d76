package dns

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
)

const consulDomain = "consul."

// addConsulRecords is addRecords for the names of Consul. The datacenter may be left out:
//
//	[TAG.]NAME.service.DATACENTER.consul
//	_NAME._TAG.service.DATACENTER.consul, where _tcp stands for no tag
//	HEX.addr.DATACENTER.consul
func (r *reply) addConsulRecords(t *table, labels []string) (exists bool) {
	n := len(labels)
	if n == 0 || n == 1 && labels[0] == serverLabel {
		return r.addRecords(t, labels)
	}
	if labels[n-1] == r.datacenter {
		n--
	}
	switch {
	case n <= 1:
		return n == 0 || labels[0] == "service" || labels[0] == "addr"
	case n == 2 && labels[1] == "addr":
		raw, err := hex.DecodeString(labels[0])
		ip, isAddress := netip.AddrFromSlice(raw)
		if exists = err == nil && isAddress; exists {
			r.addIfAsked(ip)
		}
		return exists
	case labels[n-1] != "service":
		return false
	case !strings.HasPrefix(labels[n-2], "_"):
		return r.addConsulService(t, labels[n-2], strings.Join(labels[:n-2], "."))
	case n != 3 || !strings.HasPrefix(labels[0], "_"):
		return n == 2
	case labels[1] == "_tcp":
		return r.addConsulService(t, labels[0][1:], "")
	}
	return r.addConsulService(t, labels[0][1:], labels[1][1:])
}

// addConsulService reports whether there is a healthy instance with a tag. The empty tag selects all.
func (r *reply) addConsulService(t *table, name, tag string) (exists bool) {
	s := t.byLabel[services.DNSLabel(name)]
	if s != nil && tag != "" {
		s = s.only(func(in api.Instance) bool {
			return slices.ContainsFunc(in.DNSTags, func(has string) bool { return strings.EqualFold(has, tag) })
		})
	}
	if s == nil || len(s.instances) == 0 {
		return false
	}
	if r.stale = s.isStale(); r.question.Type != dnsmessage.TypeSRV {
		r.addHosts(s)
		return true
	}
	targets := slices.Clone(s.targets)
	for i := range targets {
		targets[i].weight = max(targets[i].weight/services.WeightNormal, 1)
	}
	r.addTargets(targets, func(ip netip.Addr) string {
		return hex.EncodeToString(ip.AsSlice()) + ".addr." + r.datacenter + "." + consulDomain
	})
	return true
}
