//go:build linux

package registries

import (
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// step is a request of the script.
type step struct {
	message
	kind string
	// instance is the path of the instance that it may change.
	instance string
	// status is the one that a registration or an override sends.
	status string
	// omitted is the field that a registration lacks.
	omitted string
}

// script makes random requests. It uses few names, so that most requests meet an instance with a history.
type script struct {
	*rand.Rand
	// clock is for lastDirtyTimestamp.
	clock int
}

type object = map[string]any

func (s *script) pick(among ...string) string { return among[s.IntN(len(among))] }

func (s *script) status() string {
	return s.pick("UP", "UP", "UP", "UP", "UP", "OUT_OF_SERVICE", "OUT_OF_SERVICE", "DOWN", "STARTING", "UNKNOWN", "up", "ASLEEP")
}

// timestamp is usually newer than all before.
func (s *script) timestamp() int {
	s.clock++
	return 1_600_000_000_000 + s.clock - s.IntN(4)/3*100
}

func (s *script) next() step {
	app := s.pick("WEB", "PAY-API", "DB_1.EU")
	id := strings.ToLower(app) + s.pick(".example", ":Host:8080", " 支付+@1") // Eureka's overrides need IDs that are unique among all applications.
	appPath := "apps/" + s.pick(app, app, strings.ToLower(app))
	next := step{instance: appPath + "/" + url.PathEscape(id), status: s.status()}
	with := func(kind, method, path string) step {
		next.kind, next.method, next.path = kind, method, path
		return next
	}
	next.mediaType = s.pick(asJSON, asXML)
	switch n := s.IntN(100); {
	case n < 30:
		s.fillRegistration(&next, app, id)
		return with("register", "POST", appPath)
	case n < 42:
		return with("heartbeat", "PUT", next.instance+s.pick("", fmt.Sprintf("?status=%s&lastDirtyTimestamp=%d", next.status, s.timestamp())))
	case n < 52:
		return with("override", "PUT", next.instance+"/status?value="+next.status)
	case n < 60:
		return with("end override", "DELETE", next.instance+"/status"+s.pick("", "?value="+next.status))
	case n < 66:
		return with("metadata", "PUT", next.instance+"/metadata?"+s.key()+"="+url.QueryEscape(s.text()))
	case n < 70:
		return with("deregister", "DELETE", next.instance)
	case n < 71:
		return with("delta", "GET", "apps/delta")
	}
	next.mediaType = s.pick(asJSON, asJSON, asXML, "", "*/*")
	vip := s.pick("vips/", "svips/") + s.pick("web", "WEB", "shop", "none")
	return with("read", "GET", s.pick("apps", "apps/", appPath, "apps/NONE", next.instance, "instances/"+url.PathEscape(id), vip, vip))
}

func (s *script) key() string {
	return s.pick("zone", "management.port", "secure", "build_id", "Git-Tag")
}
func (s *script) text() string { return s.pick("eu-1", "8080", "true", `"支付" & <a+b>`, "") }

// Eureka reads the fields of AmazonInfo only in the order of its own client.
var metadataBeforeName = regexp.MustCompile(`("metadata":{[^}]*}|<metadata>.*</metadata>)(,?)("name":"Amazon"|<name>Amazon</name>)`)

func (s *script) fillRegistration(next *step, app, id string) {
	in := s.instance(app, id)
	in["status"] = next.status
	if s.IntN(5) == 0 {
		in[map[string]string{asJSON: "overriddenStatus", asXML: "overriddenstatus"}[next.mediaType]] = s.pick("UNKNOWN", "OUT_OF_SERVICE", "UP")
	}
	if s.IntN(3) == 0 {
		next.omitted = s.pick(slices.Sorted(maps.Keys(in))...)
		delete(in, next.omitted)
	}
	if next.omitted == "instanceId" {
		next.instance = fmt.Sprint("apps/", app, "/", in["hostName"])
	}
	if next.body = encodeXML("instance", in); next.mediaType == asJSON {
		body, _ := json.Marshal(object{"instance": in}) // It has only texts, numbers and booleans.
		next.body = string(body)
	}
	next.body = metadataBeforeName.ReplaceAllString(next.body, "$3$2$1")
	if s.IntN(50) == 0 {
		next.body, next.omitted = next.body[:40], "the end"
	}
}

func (s *script) instance(app, id string) object {
	maybeQuoted := func(value any) any { return []any{value, fmt.Sprint(value)}[s.IntN(2)] }
	port := func() object {
		return object{"$": maybeQuoted(8000 + s.IntN(3)), "@enabled": maybeQuoted(s.IntN(2) == 0)}
	}
	host, metadata := strings.ToLower(app)+".example", object{}
	for range s.IntN(3) {
		metadata[s.key()] = s.text()
	}
	in := object{
		"instanceId": id, "app": s.pick(app, strings.ToLower(app)), "hostName": host, "ipAddr": s.pick("192.0.2.1", "192.0.2.2", "2001:db8::1"),
		"port": port(), "securePort": port(), "metadata": metadata, "countryId": 1 + s.IntN(2), "lastDirtyTimestamp": maybeQuoted(s.timestamp()),
		"vipAddress": s.pick("web", "WEB", "shop,web"), "secureVipAddress": s.pick("web", "shop"),
		"leaseInfo":      object{"renewalIntervalInSecs": 10 * s.IntN(3), "durationInSecs": 3600 + s.IntN(2)},
		"dataCenterInfo": object{"@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", "name": "MyOwn"},
	}
	for _, name := range []string{"homePageUrl", "statusPageUrl", "healthCheckUrl", "secureHealthCheckUrl"} {
		in[name] = "http://" + host + "/" + name + "?a=1&b=2"
	}
	switch s.IntN(20) {
	case 0:
		in["app"] = "OTHER"
	case 1:
		in["dataCenterInfo"] = object{"@class": "com.netflix.appinfo.AmazonInfo", "name": "Amazon", "metadata": object{"instance-id": host}}
	case 2:
		in["appGroupName"], in["asgName"], in["sid"] = s.pick("SHOP", "shop"), "web-v1", s.pick("na", "7")
	case 3:
		in["unknownField"] = "x"
	}
	return in
}

// encodeXML maps JSON to XML as Eureka does: "@name" is an attribute, and "$" the text.
func encodeXML(name string, value any) string {
	children, isObject := value.(object)
	if !isObject {
		children = object{"$": value}
	}
	var attributes, content []byte
	for _, key := range slices.Sorted(maps.Keys(children)) {
		switch text := html.EscapeString(fmt.Sprint(children[key])); key[0] {
		case '@':
			attributes = fmt.Appendf(attributes, " %s=%q", key[1:], text)
		case '$':
			content = append(content, text...)
		default:
			content = append(content, encodeXML(key, children[key])...)
		}
	}
	return fmt.Sprintf("<%s%s>%s</%[1]s>", name, attributes, content)
}
