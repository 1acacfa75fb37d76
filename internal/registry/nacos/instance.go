package nacos

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"strconv"
	"time"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/services"
	"github.com/okapi-kv/okapi/internal/registry"
)

// instance is an instance as clients send and get it.
type instance struct {
	InstanceID  string   `json:"instanceId"`
	IP          string   `json:"ip"`
	Port        int      `json:"port"`
	Weight      float64  `json:"weight"`
	Healthy     bool     `json:"healthy"`
	Enabled     bool     `json:"enabled"`
	Ephemeral   bool     `json:"ephemeral"`
	ClusterName string   `json:"clusterName"`
	ServiceName string   `json:"serviceName"`
	Metadata    metadata `json:"metadata"`
}

// weightMax is the limit of Nacos.
const weightMax = 10_000

func newInstance() instance {
	return instance{Weight: 1, Healthy: true, Enabled: true, Ephemeral: true}
}

// UnmarshalJSON gives missing fields their defaults.
func (in *instance) UnmarshalJSON(text []byte) error {
	type plain instance
	*in = newInstance()
	return json.Unmarshal(text, (*plain)(in))
}

func (in *instance) cluster() string { return cmp.Or(in.ClusterName, defaultCluster) }

// id returns the name of the entry. It lacks the cluster, which some clients send only when they register.
func (in *instance) id() string {
	return net.JoinHostPort(in.IP, strconv.Itoa(in.Port)) + "@nacos"
}

// record checks a registration, and returns its record.
func (in *instance) record(of serviceName, connection string) (services.Record, error) {
	r := services.NewRecord(of.inCatalog(), in.id(), time.Now())
	if err := cmp.Or(of.check(), registry.CheckName("ip", in.IP), in.checkWeight()); err != nil {
		return r, err
	}
	r = r.WithNacos(services.Nacos{InstanceID: in.InstanceID, IP: in.IP, Weight: in.Weight, Healthy: in.Healthy, Enabled: in.Enabled, Connection: connection})
	if r.Metadata = in.Metadata; !in.Ephemeral {
		r.ServiceType = services.Permanent
	}
	if in.cluster() != defaultCluster {
		r.Zone = in.ClusterName
	}
	r, err := registry.WithAddress(r, in.IP, in.Port, r.Zone) // Dubbo's consumers have no port.
	return r, cmp.Or(err, registry.CheckSize(&r))
}

func (in *instance) checkWeight() error {
	if in.Weight < 0 || in.Weight > weightMax {
		return registry.Invalid("weight %v: want 0 to %d", in.Weight, weightMax)
	}
	return nil
}

// replaceWith returns the change for a registration. It keeps what an operator has set.
func replaceWith(record services.Record) admin.RecordChange {
	return func(old *services.Record) (services.Record, error) {
		r := record
		if old == nil {
			r.RegisteredMS = time.Now().UnixMilli()
			return r, nil
		}
		if old.ServiceType != r.ServiceType {
			return r, registry.Invalid("%s is registered with ephemeral=%t: deregister it first", r.ID, old.ServiceType != services.Permanent)
		}
		next := r.NacosFields()
		if next.Connection == "" && connectionOf(old) != "" {
			return r, refuseHeld(old)
		}
		next.Override = old.NacosFields().Override
		r.RegisteredMS, r.Status, r.Weight, r.Nacos = old.RegisteredMS, old.Status, old.Weight, old.Nacos
		return r.WithNacos(next), nil
	}
}

// instanceOf returns exactly what a client of Nacos has registered, except for what an operator has changed.
func instanceOf(r *services.Record) instance {
	in := instance{
		IP: r.Host, Port: r.Port, Weight: float64(r.Weight) / services.WeightNormal,
		Healthy: r.Status == api.InstanceUp, Enabled: r.Status != api.InstanceDraining, Ephemeral: r.ServiceType != services.Permanent,
		ClusterName: cmp.Or(r.Zone, defaultCluster), Metadata: map[string]string{},
	}
	if maps.Copy(in.Metadata, r.Metadata); r.Nacos == nil {
		return in
	}
	in.InstanceID, in.IP = r.Nacos.InstanceID, cmp.Or(r.Nacos.IP, r.Host)
	if r.Nacos.Status() == r.Status {
		in.Healthy, in.Enabled = r.Nacos.Healthy, r.Nacos.IsEnabled()
	}
	if r.Nacos.CommonWeight() == r.Weight {
		in.Weight = r.Nacos.ShownWeight()
	}
	return in
}

// nameAfter sets the fields that follow from the service.
func (in *instance) nameAfter(of serviceName) {
	in.ServiceName = of.grouped()
	in.InstanceID = cmp.Or(in.InstanceID, fmt.Sprintf("%s#%d#%s#%s", in.IP, in.Port, in.ClusterName, in.ServiceName))
}
