package services

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// The registries of libraries for ZooKeeper. Their users choose the folder, and the values are JSON:
//
//	Curator, Spring Cloud  FOLDER/SERVICE/ID
//	serversets             SERVICE/member_0000000007
//	nerve                  SERVICE/INSTANCE_0000000007

// curatorValue is Curator's ServiceInstance. Spring Cloud and Dubbo use it with payloads of their own.
type curatorValue struct {
	Address       string
	Port, SSLPort json.Number
	Enabled       *bool
	Payload       any
}

// payload returns the Java class of the payload, and its metadata. An application may have any payload.
func (v *curatorValue) payload() (class string, metadata map[string]any) {
	fields, _ := v.Payload.(map[string]any)
	metadata, _ = fields["metadata"].(map[string]any)
	return scalarText(fields["@class"]), metadata
}

func (v *curatorValue) status() string { return downIf(v.Enabled != nil && !*v.Enabled) }

// instance returns what Curator itself knows. An instance needs no port there.
func (v *curatorValue) instance() instance {
	in := instance{endpoints: []string{hostPort(v.Address, v.Port), hostPort(v.Address, v.SSLPort)}, status: v.status()}
	in.tags = map[string]string{"tls": in.endpoints[1]}
	if v.Port == "" && v.SSLPort == "" && isHost(v.Address) {
		in.endpoints = []string{v.Address}
	}
	return in
}

func curatorInstance(e *entry) (instance, bool) {
	var v curatorValue
	if !e.decodeJSON(`"registrationTimeUTC"`, &v) {
		return instance{}, false
	}
	return v.instance().ifHasEndpoint()
}

// springPackage is in the name of the class of Spring Cloud's payload.
const springPackage = "springframework.cloud"

func springInstance(e *entry) (instance, bool) {
	var v curatorValue
	if !e.decodeJSON(springPackage, &v) {
		return instance{}, false
	}
	class, metadata := v.payload()
	in := v.instance()
	if v.Enabled == nil || *v.Enabled {
		in.status = statusOf(scalarText(metadata["instance_status"]), "up")
	}
	delete(metadata, "instance_status")
	in, ok := in.withMetadata(metadata).ifHasEndpoint()
	return in, ok && strings.Contains(class, springPackage)
}

// serverSetPlace names a service by its whole path, because Aurora has the role and the environment there.
func serverSetPlace(e *entry) (place, bool) {
	p, is := anyZnode(e)
	p.service, p.root = strings.TrimPrefix(e.folder, "/"), ""
	return p, is && strings.Contains(e.base, "member_")
}

func serverSetMember(e *entry) (instance, bool) {
	type endpoint struct {
		Host string
		Port json.Number
	}
	var v struct {
		ServiceEndpoint     endpoint
		AdditionalEndpoints map[string]endpoint
		Status              string
		Shard               json.Number
	}
	if !e.decodeJSON(`"serviceEndpoint"`, &v) {
		return instance{}, false
	}
	in := instance{endpoints: []string{hostPort(v.ServiceEndpoint.Host, v.ServiceEndpoint.Port)}, status: statusOf(v.Status, "alive")}
	in.tags = map[string]string{"shard": string(v.Shard)}
	for _, name := range slices.Sorted(maps.Keys(v.AdditionalEndpoints)) {
		in.tags[name] = cmp.Or(in.tags[name], hostPort(v.AdditionalEndpoints[name].Host, v.AdditionalEndpoints[name].Port))
	}
	return in.ifHasEndpoint()
}

// nervePlace skips a last folder named services: nerve's examples have /nerve/services/SERVICE/services.
func nervePlace(e *entry) (place, bool) {
	p, is := anyZnode(e)
	if above, base := split(e.folder); base == "services" && above != "" {
		p.root, p.service = split(above)
	}
	at := strings.LastIndexByte(e.base, '_')
	return p, is && at >= 0 && isSequence(e.base[at+1:])
}

// nerveInstance drains at the weight 0, because Synapse passes the weight to HAProxy.
func nerveInstance(e *entry) (instance, bool) {
	var v struct {
		Host, Name   string
		Port, Weight json.Number
		Labels       map[string]any
	}
	if !e.decodeJSON(`"host"`, &v) {
		return instance{}, false
	}
	in := instance{endpoints: []string{hostPort(v.Host, v.Port)}, weight: weightOf(string(v.Weight)), tags: map[string]string{"name": v.Name}}
	return in.withMetadata(v.Labels).drainedAt(string(v.Weight)).ifHasEndpoint()
}

const sequenceDigits = 10

// isSequence reports whether a text is the number of a sequential znode.
func isSequence(text string) bool { return len(text) == sequenceDigits && isDigits(text) }
