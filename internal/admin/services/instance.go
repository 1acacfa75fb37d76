package services

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// The limits of what is shown of an instance. The rest is left out.
const (
	endpointsMax = 16
	tagsMax      = 32
	textBytesMax = 256
)

// instance is what a layout has decoded. Its texts may have any length.
type instance struct {
	// service is the name of the service, if the content has a better one than the place.
	service string
	alias   string // see api.Instance
	// endpoints may have empty texts, for addresses that are missing or invalid.
	endpoints     []string
	status        string // empty for up
	weight        int
	zone, version string
	tags          map[string]string // Those with an empty value are left out.
	// avoidedBy are the routes that take the instance out of service, if they leave another one.
	avoidedBy []string
	// dnsTags, handles and protocol are the Tags, Handles and Protocol of a Record.
	dnsTags, handles []string
	protocol         string
}

// ifHasEndpoint returns the instance, and whether it has an endpoint.
func (in instance) ifHasEndpoint() (instance, bool) { return in, cmp.Or(in.endpoints...) != "" }

// withMetadata adds the free-form metadata of a library as tags. By convention they have the zone, version and weight.
func (in instance) withMetadata(metadata map[string]any) instance {
	if in.tags == nil {
		in.tags = map[string]string{}
	}
	for name, value := range metadata {
		text := scalarText(value)
		switch name {
		case "zone":
			in.zone = cmp.Or(in.zone, text)
		case "version":
			in.version = cmp.Or(in.version, text)
		case "weight":
			in.weight = cmp.Or(in.weight, weightOf(text))
		default:
			in.tags[name] = cmp.Or(in.tags[name], text)
		}
	}
	return in
}

// bounded returns the instance of an entry as the API has it, within the limits.
func (in instance) bounded(e *entry) api.Instance {
	out := api.Instance{
		Name: e.Name, Endpoints: []string{}, Status: cmp.Or(in.status, api.InstanceUp), Weight: max(in.weight, 0),
		Alias: clipName(in.alias), Zone: clip(in.zone), Version: clip(in.version), Since: e.Since, Owner: ownerText(e.Owner), DNSTags: in.dnsTags,
	}
	for _, one := range in.endpoints {
		out.Endpoints = addEndpoint(out.Endpoints, clip(one))
	}
	for _, name := range slices.Sorted(maps.Keys(in.tags)) {
		if in.tags[name] == "" || len(out.Tags) == tagsMax {
			continue
		}
		if out.Tags == nil {
			out.Tags = map[string]string{}
		}
		out.Tags[clip(name)] = clip(in.tags[name])
	}
	return out
}

// addEndpoint appends an endpoint, unless it is empty, is there already, or is one too many.
func addEndpoint(all []string, one string) []string {
	if one == "" || len(all) == endpointsMax || slices.Contains(all, one) {
		return all
	}
	return append(all, one)
}

// clip returns the beginning of a text, as valid UTF-8.
func clip(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), textBytesMax)], ""))
}

// clipName is clip for the name of a service. A changed name ends with a checksum, so that it cannot become that of
// another service.
func clipName(name string) string {
	clipped := clip(name)
	if clipped == name {
		return clipped
	}
	sum := fmt.Sprintf("-%.16x", sha256.Sum256([]byte(name)))
	return clip(clipped[:min(len(clipped), textBytesMax-len(sum))]) + sum
}

// scalarText returns a JSON string, number or boolean as text. Other values give the empty text.
func scalarText(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case bool:
		return fmt.Sprint(v)
	}
	return ""
}

// weightOf parses a weight. It returns 0 if the text is none.
func weightOf(text string) int {
	weight, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0
	}
	return int(weight)
}

// isHost reports whether a text may be a host name or an IP address.
func isHost(text string) bool {
	return text != "" && len(text) < textBytesMax && !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(".-_:%", r)
	})
}

// hostPort joins a host and a port. It returns the empty text if one of them is invalid.
func hostPort[T string | json.Number](host string, port T) string {
	host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	if n, err := strconv.ParseUint(string(port), 10, 16); err != nil || n == 0 || !isHost(host) {
		return ""
	}
	return net.JoinHostPort(host, string(port))
}

// withScheme makes a URL of a host and port. It returns the empty text if they are empty.
func withScheme(scheme, address string) string {
	if address == "" || scheme == "" {
		return address
	}
	return scheme + "://" + address
}

// endpointOf returns a host and port, or a URL without its password and parameters. It returns the empty text for
// anything else.
func endpointOf(text string) string {
	if !strings.Contains(text, "://") {
		host, port, _ := net.SplitHostPort(text) // After an error both are empty.
		return hostPort(host, port)
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "" || !isHost(u.Hostname()) {
		return ""
	}
	return withScheme(u.Scheme, u.Host+u.EscapedPath())
}

// addressOf returns the host and port of an endpoint.
func addressOf(endpoint string) string {
	if _, rest, is := strings.Cut(endpoint, "://"); is {
		endpoint, _, _ = strings.Cut(rest, "/")
	}
	return endpoint
}

// downIf returns the status of an instance that may be switched off.
func downIf(off bool) string {
	if off {
		return api.InstanceDown
	}
	return api.InstanceUp
}

// drainedAt returns the instance as draining if it is up with a weight of 0 or less. It is for frameworks that send no
// calls then. For others, 0 stands for the default.
func (in instance) drainedAt(weight string) instance {
	if n, err := strconv.Atoi(weight); err == nil && n <= 0 && cmp.Or(in.status, api.InstanceUp) == api.InstanceUp {
		in.status = api.InstanceDraining
	}
	return in
}

// statusOf translates a state of Spring Cloud, serversets or Patroni. up are the states in which the framework calls an
// instance. A missing state means up.
func statusOf(state string, up ...string) string {
	switch state = strings.ToLower(state); state {
	case "starting", "restarting", "creating replica", "initializing new cluster", "running custom bootstrap script", "starting after custom bootstrap":
		return api.InstanceStarting
	}
	return downIf(state != "" && !slices.Contains(up, state))
}
