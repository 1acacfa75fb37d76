package services

import (
	"cmp"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// dubboRules are the rules of one folder or document, with which an operator takes providers out of service:
//
//	/dubbo/INTERFACE/configurators/URL        overrides
//	/dubbo/INTERFACE/routers/URL              routes
//	/dubbo/config/dubbo/KEY.configurators     overrides in YAML, since Dubbo 2.7
//	/dubbo/config/dubbo/KEY.condition-router  routes in YAML
//
// KEY is an application, or INTERFACE:VERSION:GROUP. A rule for only some consumers or calls is left out, because
// the provider still gets other calls.
type dubboRules struct {
	from api.Name
	// A provider applies its overrides before it registers. So those of consumers win.
	atProvider, atConsumer []dubboOverride
	routes                 []dubboRoute
	isIncomplete           bool // rules are invalid, or exceed a limit
}

// The limits of rules. They bound the work for one provider, which has six folders and documents.
const (
	folderRulesMax   = 1000
	documentBytesMax = 64 << 10
	avoidedByMax     = 16
)

// dubboOverride changes the parameters of providers, as Dubbo's AbstractConfigurator does.
type dubboOverride struct {
	selects          conditions
	disabled, weight string // empty for no change
	onlyIfAbsent     bool
	// An override that names a host wins over one for all hosts. Otherwise the higher priority wins.
	namesHost bool
	priority  int
}

// dubboParameters are the parameters of a Dubbo URL, and its protocol, host, port and address.
type dubboParameters map[string]string

// serviceKeyParameter is added to the parameters of a provider, for GROUP/INTERFACE:VERSION.
const serviceKeyParameter = "service key"

// condition tests one parameter. A missing parameter is empty.
type condition struct {
	key     string
	accepts func(value string) bool
}

type conditions []condition

func (all conditions) holdFor(p dubboParameters) bool {
	return !slices.ContainsFunc(all, func(c condition) bool { return !c.accepts(p[c.key]) })
}

// areKnownFor reports whether the conditions can be tested. An entry by application lacks most parameters.
func (all conditions) areKnownFor(p dubboParameters) bool {
	return p[serviceKeyParameter] != "" || !slices.ContainsFunc(all, func(c condition) bool { return p[c.key] == "" })
}

func oneOf(key string, values ...string) condition {
	return condition{key, func(value string) bool { return slices.Contains(values, value) }}
}

// rulesAt returns the rules of a folder or document. load runs once for each Decoder.
func (e *entry) rulesAt(from api.Name, load func(*dubboRules, Source)) *dubboRules {
	r := e.decoder.rules[from]
	if r == nil {
		r = &dubboRules{from: from}
		load(r, e.decoder.source)
		slices.SortStableFunc(r.atProvider, dubboOverride.compare)
		slices.SortStableFunc(r.atConsumer, dubboOverride.compare)
		e.decoder.rules[from] = r
	}
	e.inputs = append(e.inputs, r.from) // The providers share the text of the name.
	return r
}

func (o dubboOverride) compare(other dubboOverride) int {
	switch {
	case o.namesHost == other.namesHost:
		return cmp.Compare(o.priority, other.priority)
	case o.namesHost:
		return 1
	}
	return -1
}

// governedBy returns the instance with the status and weight that consumers see. It changes the parameters.
func (in instance) governedBy(all []*dubboRules, p dubboParameters) instance {
	for _, r := range all {
		p.override(r.atProvider)
	}
	for _, r := range all {
		p.override(r.atConsumer)
	}
	isDown := in.status == api.InstanceDown || !isEnabled(p["enabled"]) || isTrue(p["disabled"])
	for _, r := range all {
		if r.isIncomplete {
			in.tags["rules"] = "incomplete"
		}
		for _, route := range r.routes {
			switch {
			case !route.excludes(p):
			case route.isForced:
				isDown = true
			case len(in.avoidedBy) < avoidedByMax && !slices.Contains(in.avoidedBy, route.text):
				in.avoidedBy = append(in.avoidedBy, route.text)
			}
		}
	}
	in.status, in.weight = downIf(isDown), weightOf(p["weight"])
	return in.drainedAt(p["weight"])
}

func (p dubboParameters) override(all []dubboOverride) {
	for _, o := range all {
		switch {
		case !o.selects.areKnownFor(p) || !o.selects.holdFor(p):
		case o.onlyIfAbsent:
			p["disabled"], p["weight"] = cmp.Or(p["disabled"], o.disabled), cmp.Or(p["weight"], o.weight)
		default:
			p["disabled"], p["weight"] = cmp.Or(o.disabled, p["disabled"]), cmp.Or(o.weight, p["weight"])
		}
	}
}

// loadFolder reads rules that are URLs. As in Dubbo's UrlUtils.isMatch, each is for exactly one group and version.
func (r *dubboRules) loadFolder(source Source) {
	bytes := 0
	for i, child := range source.Children(r.from, folderRulesMax+1) {
		name := baseOf(child.Path + child.Key)
		if bytes += len(name); bytes > valueBytesMax || i == folderRulesMax {
			r.isIncomplete = true
			return
		}
		p := parseDubboURL(name)
		selects := conditions{oneOf("group", p["group"]), oneOf("version", p["version"])}
		switch kind := cmp.Or(p["router"], p["protocol"]); {
		case !isEnabled(p["enabled"]):
		case kind == "override" || kind == "absent":
			r.addURLOverride(p, selects)
		case kind == "condition" || kind == "route":
			r.addRoute(dubboRoute{text: p["rule"], selects: selects, isForced: isTrue(p["force"])})
		}
	}
}

// anyHost stands for all providers or all consumers.
const anyHost = "0.0.0.0"

func (r *dubboRules) addURLOverride(p dubboParameters, selects conditions) {
	switch hasPort := cmp.Or(p["port"], "0") != "0"; {
	case p["side"] == "consumer" && cmp.Or(p["application"], "*") != "*":
		return
	case hasPort:
		selects = append(selects, addressIn(p["address"]))
	case p["host"] != anyHost: // A host without a port is a consumer.
		return
	}
	if listed := p["providerAddresses"]; listed != "" {
		selects = append(selects, addressIn(strings.Split(listed, ",")...))
	}
	o := p.asOverride(selects)
	o.namesHost, o.onlyIfAbsent = p["host"] != anyHost, p["protocol"] == "absent"
	r.atConsumer = append(r.atConsumer, o)
}

// asOverride reads the parameters of a rule. The application, and each name after a tilde, select providers.
func (p dubboParameters) asOverride(selects conditions) dubboOverride {
	for name := range p {
		if key, is := strings.CutPrefix(name, "~"); (is || key == "application") && p[name] != "*" {
			selects = append(selects, oneOf(key, p[name]))
		}
	}
	return dubboOverride{selects: selects, disabled: p["disabled"], weight: p["weight"], priority: weightOf(p["priority"])}
}

// addressIn selects providers by host, port or both.
func addressIn(patterns ...string) condition {
	return condition{"address", func(address string) bool {
		at := max(strings.LastIndexByte(address, ':'), 0)
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			port, is := strings.CutPrefix(pattern, anyHost)
			if !is {
				port, is = strings.CutPrefix(pattern, address[:at])
			}
			return is && (port == "" || port == ":*" || port == address[at:])
		})
	}}
}

// isTrue is Java's Boolean.parseBoolean.
func isTrue(text string) bool { return strings.EqualFold(text, "true") }

func isEnabled(text string) bool { return text == "" || isTrue(text) }
