package services

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// skyDNSRoot has the records of SkyDNS, of CoreDNS's plugin etcd, and of external-dns. The labels of a name are in
// reverse order: /skydns/local/acme/pay/x1 is x1.pay.acme.local. A query for pay.acme.local returns all records below
// it, so that is the service. The whole name is the alias of the record.
const skyDNSRoot = "/skydns"

type skyDNSValue struct {
	Host, Text, Group string
	Port, Weight      json.Number
}

// skyDNSPlace leaves out the records for reverse lookups, and those that have only a text.
func skyDNSPlace(e *entry) (place, bool) {
	root, below := cutSkyDNSRoot(e)
	if below == "" || strings.HasPrefix(below, "arpa/") || len(below) > textBytesMax || root != skyDNSRoot && e.isNamedLikeLock() {
		return place{}, false
	}
	var v skyDNSValue
	onlyText := len(e.Value) <= valueBytesMax && e.decodeJSON(`"text"`, &v) && v.Host == ""
	return place{e.folder, domainOf(below), root, root == skyDNSRoot}, !onlyText
}

// cutSkyDNSRoot splits the folder after the root; below is empty if there is none. A record does not say where its
// domain begins, and many values have a host. So a custom root counts only for keys, and only if its name says DNS.
func cutSkyDNSRoot(e *entry) (root, below string) {
	if below, is := strings.CutPrefix(e.folder, skyDNSRoot+"/"); is {
		return skyDNSRoot, below
	}
	for rest := e.folder; rest != "" && !e.Name.Node(); rest = below {
		var part string
		part, below, _ = strings.Cut(rest, "/")
		if part == "dns" || strings.Contains(part, "skydns") || strings.Contains(part, "coredns") {
			return strings.TrimSuffix(e.folder, "/"+below), below
		}
	}
	return "", ""
}

func skyDNSRecord(e *entry) (instance, bool) {
	var v skyDNSValue
	if !e.decodeJSON("{", &v) || !isHost(v.Host) {
		return instance{}, false
	}
	_, below := cutSkyDNSRoot(e)
	name := e.base + "." + domainOf(below)
	return instance{
		endpoints: []string{cmp.Or(hostPort(v.Host, v.Port), v.Host)}, weight: weightOf(string(v.Weight)),
		alias: name, tags: map[string]string{"name": name, "group": v.Group},
	}, true
}

// domainOf returns the domain name for a path below the root.
func domainOf(path string) string {
	labels := strings.Split(path, "/")
	slices.Reverse(labels)
	return strings.Join(labels, ".")
}
