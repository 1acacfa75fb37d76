package eureka

import (
	"cmp"
	"encoding/json"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
)

// The statuses of Eureka.
const (
	statusUp           = "UP"
	statusDown         = "DOWN"
	statusStarting     = "STARTING"
	statusOutOfService = "OUT_OF_SERVICE"
	statusUnknown      = "UNKNOWN"
)

// statusPairs returns each status with okapi's. Unknown is none for an override, and down for an instance.
func statusPairs() [5][2]string {
	return [...][2]string{
		{statusUp, api.InstanceUp}, {statusDown, api.InstanceDown}, {statusStarting, api.InstanceStarting},
		{statusOutOfService, api.InstanceDraining}, {statusUnknown, ""},
	}
}

func commonStatus(status string) (common string, isValid bool) {
	for _, pair := range statusPairs() {
		if pair[0] == status {
			return pair[1], true
		}
	}
	return "", false
}

func eurekaStatus(common string) string {
	for _, pair := range statusPairs() {
		if pair[1] == common {
			return pair[0]
		}
	}
	return statusUnknown
}

// The defaults of InstanceInfo and LeaseInfo.
const (
	portDefault           = 7001
	securePortDefault     = 7002
	renewalSecondsDefault = 30
	leaseSecondsDefault   = 90
	ownDataCenter         = "MyOwn"
	amazon                = "Amazon"
)

func newInstance() instance {
	return instance{Status: statusUp, Port: portOf(portDefault, true), SecurePort: portOf(securePortDefault, false), CountryID: 1}
}

// id is InstanceInfo.getId.
func (in *instance) id() string {
	return cmp.Or(in.InstanceID, string(in.DataCenter.Metadata["instance-id"]), in.HostName)
}

// stored is services.Record.Eureka. The record itself has the metadata and the override.
type stored struct {
	instance
	// AddsSecure says that the metadata key secureKey is only for clients of other protocols.
	AddsSecure bool `json:"addsSecure,omitempty"`
}

const secureKey = "secure"

// registered returns an instance with the status that its client has reported; nil unless r is one of Eureka.
func registered(r *services.Record) *instance {
	var s stored
	if r == nil || json.Unmarshal(r.Eureka, &s) != nil {
		return nil
	}
	if s.Metadata, s.Override = convert[scalar](r.Metadata), eurekaStatus(r.Override); s.AddsSecure {
		delete(s.Metadata, secureKey)
	}
	return &s.instance
}

// storeIn is the reverse of registered. r keeps its weight, and a zone that the metadata do not give.
func (in *instance) storeIn(r services.Record) (services.Record, error) {
	s, port := stored{instance: *in}, in.Port
	s.Metadata, s.Override, s.Action, s.IsCoordinating, s.DataCenter.Class, s.UpdatedMS = nil, "", "", "", "", scalarOf(time.Now().UnixMilli())
	if r.Metadata = convert[string](in.Metadata); in.SecurePort.isEnabled() {
		_, has := r.Metadata[secureKey]
		if port, s.AddsSecure = in.SecurePort, !has; s.AddsSecure {
			r.Metadata[secureKey] = "true"
		}
	}
	reported, _ := commonStatus(in.Status)
	override, _ := commonStatus(in.Override)
	if r = r.WithStatus(cmp.Or(reported, api.InstanceDown), override); r.Status == api.InstanceUp {
		s.Lease.UpSinceMS = cmp.Or(s.Lease.UpSinceMS, number(s.UpdatedMS.ms()))
	}
	r.Eureka, r.Port = registry.AppendJSON(nil, &s), 0
	r, err := registry.WithAddress(r, in.IP, int(port.Number), cmp.Or(r.Metadata["zone"], r.Zone))
	return r, cmp.Or(err, registry.CheckSize(&r))
}

// foreign translates an instance of another protocol. Spring finds it by VIP, and connects to HostName.
func foreign(r *services.Record) *instance {
	in, scheme := newInstance(), "http"
	in.InstanceID, in.HostName, in.IP, in.VIP, in.SecureVIP = r.ID, r.Host, r.Host, r.Name, r.Name
	in.Port, in.Metadata, in.Override, in.DataCenter.Name = portOf(number(r.Port), true), convert[scalar](r.Metadata), statusUnknown, ownDataCenter
	if r.Metadata[secureKey] == "true" {
		in.Port, in.SecurePort, scheme = portOf(in.Port.Number, false), in.Port, "https"
	}
	in.HomePageURL = scheme + "://" + net.JoinHostPort(r.Host, strconv.Itoa(r.Port)) + "/"
	in.Lease = lease{RenewalSeconds: renewalSecondsDefault, Seconds: leaseSecondsDefault, UpSinceMS: number(r.RegisteredMS)}
	in.UpdatedMS, in.DirtyMS = scalarOf(r.RegisteredMS), scalarOf(r.RegisteredMS)
	return &in
}

// complete sets what the server adds for a list. Heartbeats are not stored, so the last change stands for the last one.
func (in *instance) complete(r *services.Record) {
	if in.Status != statusUnknown {
		in.Status = eurekaStatus(r.Status)
	}
	in.App, in.Action, in.IsCoordinating = strings.ToUpper(r.Name), actionAdded, "false"
	in.Lease.RegisteredMS, in.Lease.RenewedMS = number(r.RegisteredMS), number(in.UpdatedMS.ms())
	if in.DataCenter.Class = "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo"; in.DataCenter.Name == amazon {
		in.DataCenter.Class = "com.netflix.appinfo.AmazonInfo"
	}
}
