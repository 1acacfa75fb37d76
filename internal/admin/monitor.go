package admin

import (
	"slices"
	"strconv"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// redacted stands for a name that a caller may not see.
const redacted = "(hidden)"

// publicDetails are the details of events that cannot have names or values of items. Others, such as errors, can.
var publicDetails = [...]string{
	"address", "addresses", "alarm", "cause", "client", "former", "id", "leader", "member", "members", "name", "operation",
	"p99", "protocol", "remote", "request", "role", "setting", "size", "sources", "took", "user", "version",
}

// isPublic reports whether a monitor may see a detail. Numbers are public, unless they are names of items.
func isPublic(name, value string) bool {
	_, err := strconv.ParseFloat(value, 64)
	return slices.Contains(publicDetails[:], name) || err == nil && name != "key" && name != "range_end"
}

// mayMonitor says whether a caller may see the health of the cluster.
func (d handlers) mayMonitor(caller command.Caller) state.Code {
	code := d.cluster.MayManage(caller)
	if code == state.PermissionDenied {
		d.data.Read(func(v state.View) { code = v.MayMonitor(&caller) })
	}
	return code
}

// visibleName returns the name of an item if a caller that does not manage the cluster may read it, and else redacted.
func (d handlers) visibleName(text string, caller *command.Caller) string {
	name, err := api.ParseName(text)
	if err != nil {
		return redacted
	}
	var code state.Code
	d.data.Read(func(v state.View) { _, code = state.Browse(v, caller).Item(name.Path+name.Key, name.Node()) })
	if code != state.OK && code != state.KeyNotFound {
		return redacted
	}
	return text
}

// redactEvents hides what a caller may not see.
func (d handlers) redactEvents(events []api.Event, caller *command.Caller) {
	if d.cluster.MayManage(*caller) == state.OK {
		return
	}
	for i := range events {
		shown := map[string]string{}
		for name, value := range events[i].Details {
			if name == "item" {
				shown[name] = d.visibleName(value, caller)
			} else if isPublic(name, value) {
				shown[name] = value
			}
		}
		events[i].Details = shown
	}
}

// redactTraffic hides the names that a caller may not see.
func (d handlers) redactTraffic(t *api.Traffic, caller *command.Caller) {
	if d.cluster.MayManage(*caller) == state.OK {
		return
	}
	for i := range t.Names {
		t.Names[i].Name = d.visibleName(t.Names[i].Name, caller)
	}
	for i := range t.Slowest {
		t.Slowest[i].Name = d.visibleName(t.Slowest[i].Name, caller)
	}
}
