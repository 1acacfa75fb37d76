package services

import (
	"maps"
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// dubboRoute is a rule of Dubbo's ConditionRouter that holds for all calls, such as "=> host != 10.0.0.5".
type dubboRoute struct {
	text string
	// Of the providers that it selects, consumers call only those that it allows.
	selects, allows conditions
	// isForced says that the route applies even if it leaves no provider.
	isForced bool
}

func (r dubboRoute) excludes(p dubboParameters) bool {
	return r.selects.holdFor(p) && r.allows.areKnownFor(p) && !r.allows.holdFor(p)
}

// addRoute parses the text of a route. It leaves out a route that depends on the consumer or the call.
func (r *dubboRules) addRoute(route dubboRoute) {
	text := strings.Join(strings.Fields(route.text), "")
	text = strings.ReplaceAll(strings.ReplaceAll(text, "consumer.", ""), "provider.", "")
	when, then, found := strings.Cut(text, "=>")
	if !found {
		when, then = "", text
	}
	switch {
	case text == "" || when != "" && when != "true" && when != "host=*":
	case then == "" || then == "false":
		route.allows, route.isForced = conditions{oneOf("host")}, true
	default:
		route.allows = parseConditions(then)
	}
	if route.allows != nil {
		r.routes = append(r.routes, route)
	}
}

// parseConditions parses a text such as host!=a,b&port=80. It returns nil if the text is invalid, has a range (~), or
// refers to the consumer. Dubbo replaces a provider's application and side with those of the consumer.
func parseConditions(text string) (all conditions) {
	wanted := map[string][]string{}
	for term := range strings.SplitSeq(text, "&") {
		key, values, _ := strings.Cut(term, "=")
		key, isNegated := strings.CutSuffix(key, "!")
		switch patterns := strings.Split(values, ","); {
		case key == "" || key == "application" || key == "side" || values == "" || strings.ContainsAny(values, "$~=!"):
			return nil
		case isNegated:
			all = append(all, condition{key, func(value string) bool { return !matchesGlob(value, patterns...) }})
		default:
			wanted[key] = append(wanted[key], patterns...)
		}
	}
	for key, patterns := range wanted {
		all = append(all, condition{key, func(value string) bool { return matchesGlob(value, patterns...) }})
	}
	return all
}

// matchesGlob reports whether a value matches one of the patterns. A pattern has at most one wildcard.
func matchesGlob(value string, patterns ...string) bool {
	return value != "" && slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, suffix, found := strings.Cut(pattern, "*")
		return value == pattern || found && strings.HasPrefix(value, prefix) && strings.HasSuffix(value, suffix)
	})
}

// avoidance has the routes of a service that are not forced, with the indexes of the instances that each excludes.
type avoidance map[string][]int

// apply marks the excluded instances as down. Like Dubbo, it ignores a route that would leave no provider.
func (a avoidance) apply(all []api.Instance) {
	isOut := func(i int) bool { return all[i].Status == api.InstanceDown || all[i].Status == api.InstanceUnreadable }
	left := 0
	for i := range all {
		if !isOut(i) {
			left++
		}
	}
	for _, route := range slices.Sorted(maps.Keys(a)) {
		if excluded := slices.DeleteFunc(a[route], isOut); len(excluded) < left {
			left -= len(excluded)
			for _, i := range excluded {
				all[i].Status = api.InstanceDown
			}
		}
	}
}
