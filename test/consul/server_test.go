//go:build linux

package consul

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// server is one side of the comparison. It translates the values that each server chooses for itself.
type server struct {
	t         *testing.T
	client    host
	http, dns string
	// sessions has the IDs in the order of their creation.
	sessions []string
	// last has the last response to each read.
	last map[string]response
	// indexes has the last CreateIndex and ModifyIndex of each key.
	indexes map[string]int64
}

type object = map[string]any

// node is the name of the agent. In okapi it is the caller's address.
const node = "127.0.0.1"

func newServer(t *testing.T) *server {
	return &server{
		t: t, client: newHost(t, node), http: harness.FreeAddress(t), dns: "127.0.0.2:" + portOf(harness.FreeAddress(t)), // UDP is taken at .1.
		last: map[string]response{}, indexes: map[string]int64{},
	}
}

func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }

func startOkapi(t *testing.T) *server {
	s := newServer(t)
	harness.NewCluster(t, tools, 1, "--listen-consul", s.http, "--listen-dns", s.dns, "--log-level", "warn").Start()
	return s
}

// startConsul runs a release under the MPL. Do not raise it to one under the BUSL.
func startConsul(t *testing.T) *server {
	s := newServer(t)
	p := harness.StartProcess(t, &harness.Member{}, command(t, condaProgram(t, "consul", "1.7.3", "consul"),
		"agent", "-dev", "-node", node, "-log-level=warn", "-bind", node, "-serf-lan-bind=127.0.0.2", "-serf-wan-port=-1", "-grpc-port=-1",
		"-http-port", portOf(s.http), "-dns-port", portOf(s.dns),
		"-server-port", portOf(harness.FreeAddress(t)), "-serf-lan-port", portOf(harness.FreeAddress(t)),
		"-hcl", `disable_update_check = true, check_update_interval = "0s", connect { enabled = false }, addresses { dns = "127.0.0.2" }`,
		"-hcl", `dns_config { udp_answer_limit = 100 }`))
	p.Await(t, func() string {
		if r := s.send("GET health/service/consul"); !strings.Contains(r.body, "lan_ipv4") || !strings.Contains(r.body, "serfHealth") {
			return "the agent has not registered itself: " + r.String()
		}
		return ""
	})
	return s
}

var placeholder = regexp.MustCompile(`<(session|index|bytes):([^>]*)>`)

// send replaces <session:N> by an ID, <index:KEY> by the key's ModifyIndex, and <bytes:N> by so many letters.
func (s *server) send(request string) response {
	return s.client.send(s.t.Context(), s.http+"/v1/", placeholder.ReplaceAllStringFunc(request, func(text string) string {
		parts := placeholder.FindStringSubmatch(text)
		switch n, _ := strconv.Atoi(parts[2]); {
		case parts[1] == "bytes":
			return strings.Repeat("x", n)
		case parts[1] == "index":
			var pairs [1]struct{ ModifyIndex int }
			_ = json.Unmarshal([]byte(s.send("GET kv/"+parts[2]).body), &pairs) // A missing key has 0.
			return strconv.Itoa(pairs[0].ModifyIndex)
		case n < len(s.sessions):
			return s.sessions[n]
		}
		return "00000000-0000-0000-0000-000000000001"
	}))
}

// ask returns the response to a request in the form that is compared.
func (s *server) ask(request string) object {
	if words := strings.Fields(request); words[0] == "DNS" {
		return s.lookUp(words[1], words[2])
	}
	r := s.send(request)
	if r.status == 0 {
		s.t.Fatalf("%s: %s", request, r)
	}
	var created struct{ ID string }
	if strings.HasPrefix(request, "PUT session/create") && json.Unmarshal([]byte(r.body), &created) == nil {
		s.sessions = append(s.sessions, created.ID)
	}
	answer := object{
		"status": r.status, "type": r.header.Get("Content-Type"), "index": s.judgeIndex(request, r), "leader": r.header.Get("X-Consul-Knownleader"),
	}
	for n, id := range s.sessions {
		r.body = strings.ReplaceAll(r.body, id, fmt.Sprintf("session%d", n))
	}
	var body any
	decoder := json.NewDecoder(strings.NewReader(r.body))
	if decoder.UseNumber(); json.Valid([]byte(r.body)) && decoder.Decode(&body) == nil {
		if strings.HasPrefix(request, "GET catalog/services") {
			sortTags(body)
		}
		seen := map[string]int64{}
		answer["body"] = s.standardize(body, seen)
		if strings.HasPrefix(request, "GET") { // The results of a txn may have indexes that were never stored.
			maps.Copy(s.indexes, seen)
		}
	} else if r.status >= http.StatusBadRequest && (r.body != "" || r.index() == 0) {
		return object{"status": r.status, "explained": r.body != ""}
	} else {
		answer["body"] = r.body
	}
	return answer
}

// sortTags sorts the tags of each service. Their order in Consul is random.
func sortTags(services any) {
	byName, _ := services.(object)
	for _, value := range byName {
		tags, _ := value.([]any)
		slices.SortFunc(tags, func(a, b any) int { return cmp.Compare(format(a), format(b)) })
	}
}

func (r response) index() int {
	n, _ := strconv.Atoi(r.header.Get("X-Consul-Index")) // It is 0 if there is none.
	return n
}

// judgeIndex checks that the index rises whenever the body changes, also for a client that waits with the last one.
func (s *server) judgeIndex(request string, r response) string {
	if r.index() == 0 {
		return "none"
	}
	last, isKnown := s.last[request]
	if s.last[request] = r; !isKnown || last.body == r.body || !strings.HasPrefix(request, "GET") || strings.Contains(request, "index=") {
		return "good"
	}
	separator := "?"
	if strings.Contains(request, "?") {
		separator = "&"
	}
	if waited := s.send(fmt.Sprintf("%s%sindex=%d&wait=1ms", request, separator, last.index())); min(r.index(), waited.index()) <= last.index() {
		return fmt.Sprintf("stuck at %s", s.http) // So two stuck servers differ too.
	}
	return "good"
}

// standardize turns lists into objects. It moves the indexes of keys to seen, and leaves how they have changed.
func (s *server) standardize(value any, seen map[string]int64) any {
	switch v := value.(type) {
	case object:
		for name, field := range v {
			v[name] = s.standardize(field, seen)
			if number, is := field.(json.Number); is && v["Key"] != nil && (name == "CreateIndex" || name == "ModifyIndex") {
				index, err := number.Int64()
				must(s.t, err)
				id := fmt.Sprint(name, v["Key"])
				v[name], seen[id] = []string{"lower", "same", "higher"}[1+cmp.Compare(index, s.indexes[id])], index
			}
		}
	case []any:
		byName := object{}
		for i, item := range v {
			byName[nameOf(item, i)] = s.standardize(item, seen)
		}
		if len(byName) == len(v) { // Else it has duplicates, which must show.
			return object{"[]": byName}
		}
	}
	return value
}

// nameOf identifies an instance, check, session or node. For other values the position counts.
func nameOf(item any, position int) string {
	o, _ := item.(object)
	switch service, isHealth := o["Service"].(object); {
	case isHealth:
		return fmt.Sprint(service["ID"], nameOf(o["Node"], 0))
	case o["Behavior"] != nil:
		return fmt.Sprint(o["ID"])
	case o["Node"] != nil:
		return fmt.Sprint(cmp.Or(o["CheckID"], o["ServiceID"], ""), "@", o["Node"])
	case o["KV"] != nil:
		return nameOf(o["KV"], position)
	case o["Key"] != nil:
		return fmt.Sprint(position, "=", o["Key"])
	}
	return strconv.Itoa(position)
}

// lookUp returns the code and the set of answers. An SRV record has the address of its target.
func (s *server) lookUp(kind, name string) object {
	reply := s.exchange(dnsmessage.Question{
		Name: dnsmessage.MustNewName(name + "."), Class: dnsmessage.ClassINET,
		Type: map[string]dnsmessage.Type{"A": dnsmessage.TypeA, "AAAA": dnsmessage.TypeAAAA, "SRV": dnsmessage.TypeSRV}[kind],
	})
	addresses, records := map[string]string{}, object{}
	for _, r := range reply.Additionals {
		addresses[r.Header.Name.String()] = cmp.Or(addressOf(r), addresses[r.Header.Name.String()])
	}
	for _, r := range reply.Answers {
		if srv, is := r.Body.(*dnsmessage.SRVResource); is {
			records[fmt.Sprint(srv.Port)] = object{
				"ttl": r.Header.TTL, "priority": srv.Priority, "weight": srv.Weight, "target": srv.Target.String(), "address": addresses[srv.Target.String()],
			}
		} else {
			records[addressOf(r)] = object{"ttl": r.Header.TTL}
		}
	}
	return object{"status": reply.RCode.String(), "records": records}
}

func addressOf(r dnsmessage.Resource) string {
	switch body := r.Body.(type) {
	case *dnsmessage.AResource:
		return net.IP(body.A[:]).String()
	case *dnsmessage.AAAAResource:
		return net.IP(body.AAAA[:]).String()
	}
	return ""
}

func (s *server) exchange(q dnsmessage.Question) (reply dnsmessage.Message) {
	packet, edns := make([]byte, 4096), dnsmessage.Resource{Body: &dnsmessage.OPTResource{}}
	must(s.t, edns.Header.SetEDNS0(len(packet), dnsmessage.RCodeSuccess, false))
	query, err := (&dnsmessage.Message{Questions: []dnsmessage.Question{q}, Additionals: []dnsmessage.Resource{edns}}).Pack()
	must(s.t, err)
	conn, err := new(net.Dialer).DialContext(s.t.Context(), "udp", s.dns)
	must(s.t, err)
	defer conn.Close()
	must(s.t, conn.SetDeadline(time.Now().Add(waittest.Deadline)))
	_, err = conn.Write(query)
	must(s.t, err)
	n, err := conn.Read(packet)
	must(s.t, err)
	must(s.t, reply.Unpack(packet[:n]))
	return reply
}

// awaitDNS waits until DNS has all changes so far.
func (s *server) awaitDNS(round uint64) {
	s.send(fmt.Sprintf(`PUT agent/service/register {"Name":"mark%d","Port":1}`, round))
	waittest.Until(s.t, "DNS has a new service", func() bool {
		return s.lookUp("A", fmt.Sprintf("mark%d.service.consul", round))["status"] == "RCodeSuccess"
	})
}

// reset removes all that a script can have made.
func (s *server) reset() {
	for _, kind := range []string{"service", "check"} {
		var byID object
		must(s.t, json.Unmarshal([]byte(s.send("GET agent/"+kind+"s").body), &byID))
		for id := range byID {
			s.send("PUT agent/" + kind + "/deregister/" + id)
		}
	}
	s.send(`PUT catalog/deregister {"Node":"ext1"}`)
	s.send(`PUT catalog/deregister {"Node":"ext2"}`)
	s.send("DELETE kv/?recurse") // Before the sessions, so that no lock delay begins.
	for _, id := range s.sessions {
		s.send("PUT session/destroy/" + id)
	}
	s.sessions = nil
	clear(s.indexes)
	clear(s.last)
}
