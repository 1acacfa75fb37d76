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

const (
	// weightMax is the limit of Nacos.
	weightMax      = 10_000
	recordBytesMax = 64 << 10
	// permanent is Curator's serviceType for an instance that never expires.
	permanent = "PERMANENT"
)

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
	if err := cmp.Or(of.check(), checkName("ip", in.IP), in.checkWeight()); err != nil {
		return r, err
	}
	r = r.WithNacos(services.Nacos{InstanceID: in.InstanceID, IP: in.IP, Weight: in.Weight, Healthy: in.Healthy, Enabled: in.Enabled, Connection: connection})
	if r.Metadata = in.Metadata; !in.Ephemeral {
		r.ServiceType = permanent
	}
	change := api.Registration{Address: in.IP}
	if in.Port != 0 { // Dubbo's consumers have none.
		change.Port = &in.Port
	}
	if in.cluster() != defaultCluster {
		change.Zone = &in.ClusterName
	}
	r, err := r.Apply(&change, "")
	if err != nil {
		return r, invalid("%v", err)
	}
	return r, checkSize(&r)
}

func (in *instance) checkWeight() error {
	if in.Weight < 0 || in.Weight > weightMax {
		return invalid("weight %v: want 0 to %d", in.Weight, weightMax)
	}
	return nil
}

func checkSize(r *services.Record) error {
	if n := len(r.Encode()); n > recordBytesMax {
		return invalid("the instance has %d bytes with its metadata: want at most %d", n, recordBytesMax)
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
			return r, invalid("%s is registered with ephemeral=%t: deregister it first", r.ID, old.ServiceType != permanent)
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

// instanceOf translates an instance of any layout. value is that of its entry. It returns false if there is no port.
func instanceOf(from *api.Instance, value []byte) (in instance, ok bool) {
	in = instance{
		Weight:      float64(cmp.Or(from.Weight, services.WeightNormal)) / services.WeightNormal,
		Healthy:     from.Status == api.InstanceUp,
		Enabled:     from.Status != api.InstanceDraining,
		Ephemeral:   from.Owner != "",
		ClusterName: cmp.Or(from.Zone, defaultCluster),
		Metadata:    map[string]string{},
	}
	if r, is := services.ParseRecord(value); is {
		in.addRecord(&r)
		return in, r.Port != 0 || r.Nacos != nil
	}
	if maps.Copy(in.Metadata, from.Tags); from.Version != "" {
		in.Metadata["version"] = from.Version
	}
	for _, text := range from.Endpoints {
		if e, ok := services.ParseEndpoint(text); ok && e.Port != 0 {
			if in.IP, in.Port = e.Host, int(e.Port); e.Scheme != "" {
				in.Metadata["scheme"], in.Metadata["secure"] = e.Scheme, strconv.FormatBool(e.Scheme == "https")
			}
			return in, true
		}
	}
	return in, false
}

// addRecord sets the fields to exactly what was registered, except those that an operator has changed.
func (in *instance) addRecord(r *services.Record) {
	in.IP, in.Port, in.Ephemeral = r.Host, r.Port, r.ServiceType != permanent
	if maps.Copy(in.Metadata, r.Metadata); r.Nacos == nil {
		return
	}
	in.InstanceID, in.IP = r.Nacos.InstanceID, cmp.Or(r.Nacos.IP, r.Host)
	if r.Nacos.Status() == r.Status {
		in.Healthy, in.Enabled = r.Nacos.Healthy, r.Nacos.IsEnabled()
	}
	if r.Nacos.CommonWeight() == r.Weight {
		in.Weight = r.Nacos.ShownWeight()
	}
}

// nameAfter sets the fields that follow from the service.
func (in *instance) nameAfter(of serviceName) {
	in.ServiceName = of.grouped()
	in.InstanceID = cmp.Or(in.InstanceID, fmt.Sprintf("%s#%d#%s#%s", in.IP, in.Port, in.ClusterName, in.ServiceName))
}
