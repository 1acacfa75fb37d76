package services

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// Root is the folder of okapi's own registry. The instance a of the service web is Root/web/a.
const Root = "/services"

// Permanent is Curator's ServiceType for an instance that never expires.
const Permanent = "PERMANENT"

// The protocols that can own a Record.
const (
	ProtocolNacos  = "nacos"
	ProtocolConsul = "consul"
	ProtocolEureka = "eureka"
)

// The limits of okapi's own layout.
const (
	nameBytesMax = 200
	// WeightNormal is the weight of an instance that names none.
	WeightNormal = 100
	weightMax    = 10_000
	handlesMax   = 32
)

// Record is the value of an entry in okapi's own layout. Curator's discovery reads it as a ServiceInstance, and etcd's
// naming/endpoints as an endpoint. So the address is there twice.
type Record struct {
	Name         string `json:"name"`
	ID           string `json:"id"`
	Host         string `json:"address"`
	Port         int    `json:"port,omitempty"` // 0 for none
	Enabled      bool   `json:"enabled"`
	ServiceType  string `json:"serviceType"`
	RegisteredMS int64  `json:"registrationTimeUTC"`

	Op       int               `json:"Op"`
	Addr     string            `json:"Addr"`
	Metadata map[string]string `json:"Metadata,omitempty"`

	Status string `json:"status"`
	Weight int    `json:"weight"`
	Zone   string `json:"zone,omitempty"`

	// Reported is the status by the client or its checks, and Override that by an operator: see WithStatus.
	Reported string `json:"reported,omitempty"`
	Override string `json:"override,omitempty"`
	// Tags select instances in Consul's lists and DNS names.
	Tags []string `json:"tags,omitempty"`
	// Handles find the entry in the catalog, for requests that do not name its service.
	Handles []string `json:"handles,omitempty"`

	// One of these has what only the protocol of the registration knows.
	Nacos  *Nacos          `json:"nacos,omitempty"`
	Consul json.RawMessage `json:"consul,omitempty"`
	Eureka json.RawMessage `json:"eureka,omitempty"`
}

// NewRecord returns the record of a new instance. It has no address until Apply gives it one.
func NewRecord(service, id string, now time.Time) Record {
	return Record{Name: service, ID: id, ServiceType: "DYNAMIC", RegisteredMS: now.UnixMilli(), Status: api.InstanceUp, Weight: WeightNormal}
}

// ParseRecord decodes a value. It returns false if the value has another layout.
func ParseRecord(value []byte) (r Record, ok bool) {
	e := entry{Entry: &Entry{Value: value}}
	ok = len(value) <= valueBytesMax && e.decodeJSON(`"Addr"`, &r)
	return r, ok && r.Status != "" && r.Addr != "" && r.Host != ""
}

// CheckName returns an error if a text cannot be the name of a service, or the id of an instance.
func CheckName(text string) error {
	valid := !strings.ContainsFunc(text, func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("-_.:@", r) })
	if !valid || text == "" || len(text) > nameBytesMax || text == "." || text == ".." {
		return fmt.Errorf("%.40q: want 1 to %d letters, digits and signs of -_.:@", text, nameBytesMax)
	}
	return nil
}

// Apply returns the record with the fields of a registration. callerIP is the address of the client; empty if it has
// none. The error is a text for the client.
func (r Record) Apply(c *api.Registration, callerIP string) (_ Record, err error) {
	if c.Address != "" || c.Port != nil || r.Host == "" {
		if r.Host, r.Port, err = r.addressAfter(c, callerIP); err != nil {
			return r, err
		}
		r.Addr = cmp.Or(hostPort(r.Host, strconv.Itoa(r.Port)), r.Host)
	}
	if c.Status != "" && !isStatus(c.Status) {
		return r, fmt.Errorf("status %.40q: want up, starting, draining or down", c.Status)
	}
	if n := r.NacosFields(); r.Nacos != nil && (c.Status == api.InstanceUp || c.Status == api.InstanceDraining) {
		n.OverrideEnabled(c.Status == api.InstanceUp)
		r.Nacos = &n
	}
	r.Status = cmp.Or(c.Status, r.Status)
	r.Enabled = r.Status == api.InstanceUp
	if r.Reported != "" && c.Status == api.InstanceUp {
		r = r.WithStatus(r.Reported, "")
	} else if r.Reported != "" {
		r = r.WithStatus(r.Reported, cmp.Or(c.Status, r.Override))
	}
	if c.Weight != nil {
		if r.Weight = *c.Weight; r.Weight < 1 || r.Weight > weightMax {
			return r, fmt.Errorf("weight %d: want 1 to %d", r.Weight, weightMax)
		}
	}
	if c.Zone != nil {
		if r.Zone = *c.Zone; !isShortText(r.Zone) {
			return r, fmt.Errorf("zone: want at most %d bytes of UTF-8", textBytesMax)
		}
	}
	r.Metadata, err = mergeMetadata(r.Metadata, c.Metadata)
	return r, err
}

// WithStatus returns the record with a reported status, and with that of an operator, if any. The operator's counts,
// unless the instance is down or starting.
func (r Record) WithStatus(reported, override string) Record {
	r.Reported, r.Override, r.Status = reported, override, cmp.Or(override, reported)
	if reported == api.InstanceDown || reported == api.InstanceStarting {
		r.Status = reported
	}
	r.Enabled = r.Status == api.InstanceUp
	return r
}

// Retired returns the record of an instance that is being removed.
func (r Record) Retired() Record {
	if n := r.NacosFields(); r.Nacos != nil { // Otherwise a new registration would keep the status.
		n.Healthy, n.Enabled = false, false
		r.Nacos = &n
	}
	r.Status, r.Enabled = api.InstanceDown, false
	return r
}

// IsRetired reports whether a record with a reported status is the result of Retired.
func (r Record) IsRetired() bool {
	return r.Status == api.InstanceDown && r.Reported == api.InstanceUp && r.Override == ""
}

// Protocol returns that of the registration. It is empty for okapi's own API and library.
func (r Record) Protocol() string {
	switch {
	case r.Nacos != nil:
		return ProtocolNacos
	case r.Consul != nil:
		return ProtocolConsul
	case r.Eureka != nil:
		return ProtocolEureka
	}
	return ""
}

// Encode returns the value of the entry. Equal records have equal values.
func (r Record) Encode() []byte {
	value, _ := json.Marshal(r) // Texts and integers always have a JSON form.
	return value
}

// addressAfter returns the address after a registration. A host or port that is not given keeps its value.
func (r Record) addressAfter(c *api.Registration, callerIP string) (host string, port int, err error) {
	host, port = cmp.Or(c.Address, r.Host, callerIP), r.Port
	if host == "" {
		return "", 0, errors.New("the caller has no IP address: give an address")
	}
	portText := ""
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, portText = h, cmp.Or(p, "0")
	}
	if c.Port != nil {
		if portText != "" && portText != strconv.Itoa(*c.Port) {
			return "", 0, errors.New("address and port name different ports: give one")
		}
		portText = strconv.Itoa(*c.Port)
	}
	if portText != "" {
		n, err := strconv.ParseUint(portText, 10, 16)
		if port = int(n); err != nil || n == 0 {
			return "", 0, fmt.Errorf("port %.40q: want 1 to 65535", portText)
		}
	}
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"))
	switch {
	case err == nil && !ip.IsUnspecified() && ip.Zone() == "":
		return ip.String(), port, nil
	case IsHostName(host):
		return host, port, nil
	}
	return "", 0, fmt.Errorf("address %.80q: want a host that others can reach, with or without a port, such as 10.0.0.5:8080", c.Address)
}

func mergeMetadata(old, changes map[string]string) (map[string]string, error) {
	if len(changes) == 0 {
		return old, nil
	}
	merged := map[string]string{}
	maps.Copy(merged, old)
	for key, value := range changes {
		if key == "" || !isShortText(key) || !isShortText(value) {
			return nil, fmt.Errorf("metadata %.40q: want a key, and at most %d bytes of UTF-8 in key and value", key, textBytesMax)
		}
		if merged[key] = value; value == "" {
			delete(merged, key)
		}
	}
	if len(merged) > max(tagsMax, len(old)) {
		return nil, fmt.Errorf("metadata: want at most %d keys", tagsMax)
	}
	return merged, nil
}

func isShortText(text string) bool { return len(text) <= textBytesMax && utf8.ValidString(text) }

func isStatus(text string) bool {
	return slices.Contains([]string{api.InstanceUp, api.InstanceStarting, api.InstanceDraining, api.InstanceDown}, text)
}

// okapiInstance decodes a Record. A status that this release does not know counts as down.
func okapiInstance(e *entry) (instance, bool) {
	r, ok := ParseRecord(e.Value)
	if !ok {
		return instance{}, false
	}
	in := instance{endpoints: []string{hostPort(r.Host, strconv.Itoa(r.Port))}, status: r.Status, weight: r.Weight, zone: r.Zone}
	if r.Port == 0 && isHost(r.Host) {
		in.endpoints[0] = r.Host
	}
	if !isStatus(r.Status) {
		in.status = api.InstanceDown
	}
	if url.PathEscape(r.Name) == baseOf(e.folder) {
		in.service = r.Name
	}
	in.tags, in.version = r.Metadata, r.Metadata["version"]
	in.dnsTags, in.handles, in.protocol = r.Tags, r.Handles[:min(len(r.Handles), handlesMax)], r.Protocol()
	return in.ifHasEndpoint()
}
