package services

import (
	"cmp"
	"encoding/json"
	"strings"
)

// The registries of frameworks for Go. Most of them are on etcd:
//
//	gRPC-Go   TARGET/ANYTHING                      JSON
//	go-zero   SERVICE/LEASE, in decimal            HOST:PORT
//	go-kit    FOLDER/SERVICE/HOST:PORT             a URL, or HOST:PORT
//	          FOLDER/SERVICE/_c_UUID-0000000007    the same, on ZooKeeper
//	kratos    /microservices/SERVICE/ID            JSON, on ZooKeeper too
//	go-micro  /micro/registry/SERVICE/ID           JSON
//	kitex     kitex/registry-etcd/SERVICE/ADDRESS  JSON
//
// Each may have another prefix. There the value must agree with the name of the entry, or be an address.

const (
	goMicroRoot = "/micro/registry"
	kitexRoot   = "kitex/registry-etcd"
	// kitexWeight is what the resolver of kitex uses in place of a weight of 0 or less.
	kitexWeight = 10
)

// grpcPlace names a service by its whole target, which is what clients dial.
func grpcPlace(e *entry) (place, bool) {
	return place{folder: e.folder, service: e.folder}, !e.Name.Node() && e.folder != ""
}

// grpcEndpoint decodes a value of etcd's client/v3/naming/endpoints.
func grpcEndpoint(e *entry) (instance, bool) {
	var v struct {
		Op       int // 0 adds the address, and 1 deletes it.
		Addr     string
		Metadata any
	}
	if !e.decodeJSON(`"Op"`, &v) {
		return instance{}, false
	}
	metadata, _ := v.Metadata.(map[string]any)
	return instance{endpoints: []string{v.Addr}, status: downIf(v.Op != 0)}.withMetadata(metadata).ifHasEndpoint()
}

// goZeroPlace also accepts a number that the user has chosen. It is never certain: locks are named by their leases too.
func goZeroPlace(e *entry) (place, bool) {
	p, is := grpcPlace(e)
	return p, is && e.Owner != 0 && isDigits(e.base) && !e.isNamedLikeLock()
}

func goZeroInstance(e *entry) (instance, bool) {
	return instance{endpoints: []string{plainEndpoint(e)}}.ifHasEndpoint()
}

// goKitInstance needs the address in the name too, or go-kit's name for a znode. Otherwise each lock whose holder
// writes its address would be a service.
func goKitInstance(e *entry) (instance, bool) {
	endpoint := plainEndpoint(e)
	named := addressOf(e.base) == addressOf(endpoint) && !e.isNamedLikeLock()
	if id, number, _ := strings.Cut(e.base, "-"); e.Name.Node() && strings.HasPrefix(id, "_c_") {
		named = isSequence(number)
	}
	return instance{endpoints: []string{endpoint}}, named && endpoint != ""
}

// plainEndpoint returns the endpoint that is the whole value of an entry, or the empty text.
func plainEndpoint(e *entry) string {
	if len(e.Value) > textBytesMax {
		return ""
	}
	return endpointOf(string(e.Value))
}

func kratosInstance(e *entry) (instance, bool) {
	var v struct {
		ID, Name, Version string
		Metadata          map[string]any
		Endpoints         []string
	}
	if !e.decodeJSON(`"endpoints"`, &v) || v.ID != e.base || v.Name == "" || !strings.HasSuffix(e.folder, "/"+v.Name) {
		return instance{}, false
	}
	in := instance{service: v.Name, version: v.Version}
	for _, one := range v.Endpoints[:min(len(v.Endpoints), endpointsMax)] {
		in.endpoints = append(in.endpoints, endpointOf(one))
	}
	return in.withMetadata(v.Metadata).drainedAt(scalarText(v.Metadata["weight"])).ifHasEndpoint()
}

func goMicroPlace(e *entry) (place, bool) {
	p, is := anyFolder(e)
	p.certain = strings.HasPrefix(e.folder, goMicroRoot+"/")
	return p, is
}

// goMicroNode decodes a service with one node: each node has a key of its own. The value must have the name of its
// folder. Otherwise a client that may write to one service could add an address to another.
func goMicroNode(e *entry) (instance, bool) {
	var v struct {
		Name, Version string
		Nodes         [1]struct {
			Address  string
			Port     json.Number // only in old versions
			Metadata map[string]any
		}
	}
	if !e.decodeJSON(`"nodes"`, &v) || strings.ReplaceAll(v.Name, "/", "-") != baseOf(e.folder) {
		return instance{}, false
	}
	node := v.Nodes[0]
	in := instance{service: v.Name, version: v.Version, endpoints: []string{cmp.Or(endpointOf(node.Address), hostPort(node.Address, node.Port))}}
	return in.withMetadata(node.Metadata).ifHasEndpoint()
}

func kitexPlace(e *entry) (place, bool) {
	if name, is := strings.CutPrefix(e.folder, kitexRoot+"/"); is {
		return place{e.folder, name, kitexRoot, true}, true
	}
	return anyFolder(e)
}

func kitexInstance(e *entry) (instance, bool) {
	var v struct {
		Address string
		Weight  json.Number
		Tags    map[string]any
	}
	p, _ := kitexPlace(e)
	mark := `"network"`
	if p.certain {
		mark = `"address"`
	}
	if !e.decodeJSON(mark, &v) || !p.certain && (v.Address != e.base || v.Weight == "") {
		return instance{}, false
	}
	in := instance{endpoints: []string{endpointOf(v.Address)}, weight: cmp.Or(max(weightOf(string(v.Weight)), 0), kitexWeight)}
	return in.withMetadata(v.Tags).ifHasEndpoint()
}
