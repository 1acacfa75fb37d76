package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

// entryBytesMax is the size of the largest entry that okapi's lists and DNS read.
const entryBytesMax = 256 << 10

// entry is the value of an instance in the registry. Curator's ServiceInstance reads the fields up to the time, and
// etcd's naming/endpoints the next three.
type entry struct {
	Name        string            `json:"name"`
	ID          string            `json:"id"`
	Host        string            `json:"address"`
	Port        int               `json:"port"`
	Enabled     bool              `json:"enabled"`
	ServiceType string            `json:"serviceType"`
	TimeMS      int64             `json:"registrationTimeUTC"`
	Op          int               `json:"Op"`
	Addr        string            `json:"Addr"`
	Metadata    map[string]string `json:"Metadata,omitempty"`
	Status      Status            `json:"status"`
	Weight      int               `json:"weight"`
	Zone        string            `json:"zone,omitempty"`
}

func encodeEntry(service string, in Instance, registered time.Time) ([]byte, error) {
	if err := in.validate(); err != nil {
		return nil, err
	}
	host, port, _ := splitAddress(in.Address)
	value, err := json.Marshal(entry{
		Name: service, ID: in.ID, Host: host, Port: port, Enabled: in.Status == Up, ServiceType: "DYNAMIC",
		TimeMS: registered.UnixMilli(), Addr: in.Address, Metadata: in.Metadata, Status: in.Status, Weight: in.Weight, Zone: in.Zone,
	})
	// The spare bytes let the status change later.
	if limit := entryBytesMax - 16; len(value) > limit {
		return nil, fmt.Errorf("entry has %d bytes, at most %d are allowed", len(value), limit)
	}
	return value, err
}

// anyEntry has the fields that are read from all layouts. A field whose type depends on the writer is an any.
type anyEntry struct {
	Host     string `json:"address"`
	Port     int    `json:"port"`
	SSLPort  int    `json:"sslPort"`
	Enabled  *bool  `json:"enabled"`
	Payload  any    `json:"payload"`
	Addr     string `json:"Addr"`
	Metadata any    `json:"Metadata"`
	Status   Status `json:"status"`
	Weight   *int   `json:"weight"`
	Zone     string `json:"zone"`
}

// decodeEntry reads an entry of okapi, of Curator and Spring Cloud, or of etcd's naming/endpoints. The ID is the name
// of the znode or key, because only that is unique.
func decodeEntry(id string, value []byte) (Instance, error) {
	if len(value) > entryBytesMax {
		return Instance{}, fmt.Errorf("entry has %d bytes, at most %d are allowed", len(value), entryBytesMax)
	}
	var e anyEntry
	if err := json.Unmarshal(value, &e); err != nil {
		return Instance{}, err
	}
	in := Instance{ID: id, Weight: weightDefault, Status: Up}
	switch {
	case e.Status != "" && e.Addr != "" && e.Host != "":
		in.Address, in.Status, in.Zone, in.Metadata = e.Addr, e.Status, e.Zone, stringsOf(e.Metadata)
		if e.Weight != nil {
			in.Weight = *e.Weight
		}
	case e.Host != "":
		payload, _ := e.Payload.(map[string]any)
		in.Address = net.JoinHostPort(e.Host, strconv.Itoa(cmp.Or(e.Port, e.SSLPort)))
		in.Metadata = stringsOf(payload["metadata"])
		in.Zone, in.Status = in.Metadata["zone"], curatorStatus(e.Enabled, in.Metadata["instance_status"])
	case e.Addr != "":
		in.Address, in.Metadata = e.Addr, stringsOf(e.Metadata)
	default:
		return Instance{}, errors.New("entry has no address")
	}
	return in, in.validate()
}

// curatorStatus also takes the status that Spring Cloud keeps in the metadata.
func curatorStatus(enabled *bool, spring string) Status {
	switch {
	case spring == "STARTING":
		return Starting
	case spring != "" && spring != "UP", enabled != nil && !*enabled:
		return Down
	}
	return Up
}

// stringsOf returns the fields of a JSON object that are strings, or nil.
func stringsOf(value any) map[string]string {
	object, _ := value.(map[string]any)
	var out map[string]string
	for name, field := range object {
		if s, ok := field.(string); ok {
			if out == nil {
				out = make(map[string]string, len(object))
			}
			out[name] = s
		}
	}
	return out
}

// registeredMS returns the time of registration in an entry, or 0.
func registeredMS(value []byte) int64 {
	var e struct {
		TimeMS int64 `json:"registrationTimeUTC"`
	}
	_ = json.Unmarshal(value, &e) // An entry with a time of another type is still valid.
	return e.TimeMS
}
