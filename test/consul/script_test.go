//go:build linux

package consul

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// script makes random requests about so few names that they often meet.
type script struct{ *rand.Rand }

func (s script) pick(choices ...string) string { return choices[s.IntN(len(choices))] }

// some returns each text with a chance of a third.
func (s script) some(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(string) bool { return s.IntN(3) > 0 }), "")
}

func (s script) id() string      { return s.pick("web", "web:80", "db/1") }
func (s script) status() string  { return s.pick("passing", "passing", "warning", "critical") }
func (s script) session() string { return fmt.Sprintf("<session:%d>", s.IntN(3)) }

var keys = []string{"a", "ab", "a/", "a/b", "a/b/c", "é,x"}

// A plain write resets LockIndex in Consul. Only the key "a/b" gets both kinds, so the others can be compared exactly.
func (s script) plainKey() string  { return s.pick("a", "a/", "é,x", "a/b") }
func (s script) lockedKey() string { return s.pick("ab", "a/b/c", "a/b") }

// fields returns those of a service that both APIs have. Ports differ, because they identify SRV records.
func (s script) fields() string {
	return fmt.Sprintf(`,"Port":%d`, 1+s.IntN(65535)) + s.pick("", `,"Address":"192.0.2.1"`, `,"address":"192.0.2.2"`, `,"Address":"2001:db8::1"`) +
		s.pick("", `,"Tags":null`, `,"Tags":["v1"]`, `,"Tags":["V2","v1"]`) +
		s.some(`,"Meta":{"zone":"a","k":""}`, `,"Weights":{"Passing":5,"Warning":2}`, `,"TaggedAddresses":{"wan":{"Address":"192.0.2.9","Port":9}}`)
}

func (s script) ttl() string {
	return `"TTL":"1h"` + s.some(`,"Notes":"n"`, `,"DeregisterCriticalServiceAfter":"2h"`) + s.pick("", `,"Status":"`+s.status()+`"`)
}

func (s script) serviceWrite() string {
	id, external := s.id(), s.pick("1", "2")
	name := strings.TrimRight(id, ":/018")
	check := s.pick("service:"+id, "service:"+id, "service:"+id+":1", "more-"+id)
	register := fmt.Sprintf(`PUT agent/service/register%s {"Name":%q,"ID":%q%s%s}`, s.some("?replace-existing-checks=true"), name, id, s.fields(),
		s.pick("", `,"Check":{`+s.ttl()+`}`, `,"Checks":[{`+s.ttl()+`}]`, `,"Checks":[{`+s.ttl()+`},{"Name":"second",`+s.ttl()+`}]`))
	return s.pick(register, register, register,
		"PUT agent/service/deregister/"+id,
		"PUT agent/service/maintenance/"+id+"?enable="+s.pick("true", "false", "false")+s.some("&reason=why"),
		fmt.Sprintf(`PUT agent/check/register {"Name":"more-%s","ServiceID":%q,%s}`, id, id, s.ttl()),
		"PUT agent/check/deregister/"+check,
		"PUT agent/check/pass/"+check,
		"PUT agent/check/"+s.pick("pass/", "warn/", "fail/")+check+s.some("?note=note"),
		fmt.Sprintf(`PUT agent/check/update/%s {"Status":%q,"Output":"output"}`, check, s.status()),
		fmt.Sprintf(`PUT catalog/register {"Node":"ext%s","Address":"198.51.100.%[1]s","NodeMeta":{"rack":"%[1]s"},"Service":{"Service":%q,"ID":%q%s}%s}`,
			external, name, id, s.fields(), s.pick("", fmt.Sprintf(`,"Check":{"Name":"c-%s","ServiceID":%q,"Status":%q}`, id, id, s.status()))),
		fmt.Sprintf(`PUT catalog/deregister {"Node":"ext%s"%s}`, external, s.pick("", `,"ServiceID":"`+id+`"`, `,"CheckID":"c-`+id+`"`)),
	)
}

func (s script) serviceRead() string {
	name, where := s.pick("web", "web", "db", "WEB", "none"), s.pick(node, "ext1")
	tag := s.pick("", "", "&tag=v1", "&tag=v2&tag=v1", "&node-meta=rack:1")
	return "GET " + s.pick("agent/services", "agent/checks", "agent/service/"+s.id(),
		"catalog/services", "catalog/service/"+name+"?dc=dc1"+tag, "catalog/nodes", "catalog/node/"+where,
		"health/service/"+name+"?passing"+tag, "health/service/"+name+s.pick("?passing=false", "?stale", "?consistent")+tag,
		"health/checks/"+name, "health/node/"+where, "health/state/"+s.status())
}

func (s script) index(key string) string {
	return s.pick("0", "1", "<index:"+key+">", "<index:"+key+">")
}

func (s script) keyWrite() string {
	key, plain, locked := s.pick(keys...), s.plainKey(), s.lockedKey()
	rest := s.pick("", "", "&flags=7", "&flags=18446744073709551615") + " " + s.pick("", "x", "y", "\x00\xff")
	acquire := "PUT kv/" + locked + "?acquire=" + s.session() + rest
	return s.pick("PUT kv/"+plain+"?"+rest, "PUT kv/"+plain+"?cas="+s.index(plain)+rest, acquire, acquire, "PUT kv/"+locked+"?release="+s.session()+rest,
		"DELETE kv/"+key+s.pick("", "?recurse", "?cas="+s.index(key)), s.txn(), s.txn(),
		s.pick(s.createSession(), "PUT session/renew/"+s.session(), "PUT session/destroy/"+s.session()))
}

// createSession leaves the lock delay to sequences, because it would outlast the round.
func (s script) createSession() string {
	return `PUT session/create {"LockDelay":"0s"` + s.some(`,"Name":"n"`, `,"TTL":"3600s"`, `,"Behavior":"delete"`) + "}"
}

func (s script) txn() string {
	var ops []string
	for range 1 + s.IntN(3) {
		key := s.pick(keys...)
		verb := s.pick("set", "set", "cas", "lock", "unlock", "get", "get-tree", "check-index", "check-session", "check-not-exists",
			"delete", "delete-cas", "delete-tree")
		switch verb {
		case "set", "cas":
			key = s.plainKey()
		case "lock", "unlock":
			key = s.lockedKey()
		}
		index := s.index(key)
		if key == "a/b" && len(ops) > 0 { // An earlier operation may have moved its index only in Consul.
			index = "0"
		}
		ops = append(ops, fmt.Sprintf(`{"KV":{"Verb":%q,"Key":%q,"Index":%s,"Session":%q%s}}`,
			verb, key, index, s.session(), s.some(`,"Value":"eA=="`, `,"Flags":7`)))
	}
	return "PUT txn [" + strings.Join(ops, ",") + "]"
}

func (s script) keyRead() string {
	key, prefix := s.pick(keys...), s.pick("", "a", "a/", "z")
	return "GET " + s.pick("kv/"+key, "kv/"+key, "kv/"+key+"?raw", "kv/"+prefix+"?recurse", "kv/"+prefix+"?keys"+s.pick("", "&separator=/", "&separator=b"),
		"session/"+s.pick("list", "node/"+node, "info/"+s.session()))
}

// These reads show nearly all the state. They follow each write, so that a difference shows at its cause.
var (
	serviceViews = []string{"GET health/service/web", "GET health/service/db", "GET health/state/any"}
	keyViews     = []string{"GET kv/?recurse"}
)

func (s script) services() (requests []string) {
	watched := s.serviceRead()
	for range 20 {
		requests = slices.Concat(requests, []string{s.serviceWrite()}, serviceViews, []string{watched, s.serviceRead()})
	}
	return requests
}

func (s script) keys() []string {
	requests, watched := []string{s.createSession(), s.createSession()}, s.keyRead()
	for range 40 {
		requests = slices.Concat(requests, []string{s.keyWrite()}, keyViews, []string{watched, s.keyRead()})
	}
	return requests
}

func questions() (requests []string) {
	for _, name := range []string{
		"web.service", "DB.service.dc1", "v1.web.service", "v2.web.service.dc1", "v3.web.service", "none.service", "_web._tcp.service", "_web._v2.service",
	} {
		for _, kind := range []string{"A", "AAAA", "SRV"} {
			requests = append(requests, "DNS "+kind+" "+name+".consul")
		}
	}
	return requests
}
