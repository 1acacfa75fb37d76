package server

import (
	"encoding/xml"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

// eurekaInstance registers web with its port as the ID.
func eurekaInstance(port int, fields string) string {
	return fmt.Sprintf(`POST /eureka/apps/WEB {"instance":{"instanceId":"%d","app":"web","hostName":"h","ipAddr":"10.0.0.1",`+
		`"port":{"$":"%[1]d","@enabled":true},"dataCenterInfo":{"name":"MyOwn"}%s}}`, port, fields)
}

func TestEurekaRegistration(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		const one = " /eureka/v2/apps/web/1/"
		m.want("PUT"+one, "404")
		m.want(eurekaInstance(1, `,"lastDirtyTimestamp":5,"metadata":{"@class":"x","a b":"c","n":1}`), "204")
		m.want(eurekaInstance(1, `,"lastDirtyTimestamp":"4","status":"DOWN"`), "204")
		m.want("GET"+one, "<metadata><n>1</n></metadata>")
		m.want("GET"+one, `"metadata":{"a b":"c","n":"1"}`, "Accept", "application/json")
		m.want("PUT"+one+"?lastDirtyTimestamp=5", "200")
		m.want("PUT"+one+"?lastDirtyTimestamp=6", "404")
		m.want("PUT"+one+"status?value=OUT_OF_SERVICE", "200")
		m.want(eurekaInstance(1, `,"status":"STARTING"`), "204")
		m.want("GET"+one, "<status>STARTING</status><overriddenstatus>OUT_OF_SERVICE<")
		m.want("DELETE"+one+"status", "200")
		m.want("PUT"+one, "404")
		asXML := strings.Replace(m.ask("GET" + one)[len("200 "):], "<status>UNKNOWN", "<status>UP", 1)
		m.want("POST /eureka/apps/WEB "+asXML, "204")
		for _, fields := range []string{`"app":"other"`, `"hostName":""`, `"port":{"$":70000}`, `"dataCenterInfo":{"name":"x"}`, `"countryId":9999999999`, `"metadata":{"a":{}}`} {
			m.want(eurekaInstance(2, ","+fields), "400")
		}
		m.want("POST /eureka/apps/WEB <instance>", "400")
		m.want("POST /eureka/peerreplication/batch", "501")
		m.wantUp("[1]")
	})
}

// eurekaCache is what a client knows: the statuses by ID.
type eurekaCache map[string]string

// apply adds a list or delta, and reports whether the hash code then fits.
func (c eurekaCache) apply(response string) bool {
	var list struct {
		Hash      string `xml:"apps__hashcode"`
		Instances []struct {
			ID     string `xml:"instanceId"`
			Status string `xml:"status"`
			Action string `xml:"actionType"`
		} `xml:"application>instance"`
	}
	err := xml.Unmarshal([]byte(response), &list)
	for _, in := range list.Instances {
		if c[in.ID] = in.Status; in.Action == "DELETED" {
			delete(c, in.ID)
		}
	}
	var hash []byte
	counts := map[string]int{}
	for _, status := range c {
		counts[status]++
	}
	for _, status := range slices.Sorted(maps.Keys(counts)) {
		hash = fmt.Appendf(hash, "%s_%d_", status, counts[status])
	}
	return err == nil && string(hash) == list.Hash
}

// TestEurekaDeltasKeepClientsRight makes seeded changes, many of which keep the hash code. A client polls any member.
func TestEurekaDeltasKeepClientsRight(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 3, func(s *site, m *machine) {
		random, cache, applied := rand.New(rand.NewPCG(58, 3)), eurekaCache{}, 0
		versions := map[string]bool{}
		m.want(eurekaInstance(999, `,"leaseInfo":{"durationInSecs":3600}`), "204")
		for step := range 60 {
			m.want(eurekaInstance(step+1, `,"leaseInfo":{"durationInSecs":3600}`), "204")
			m.ask(fmt.Sprint("DELETE /eureka/apps/WEB/", step-20))
			m.ask(fmt.Sprintf("PUT /eureka/apps/WEB/%d/status?value=%s", step-random.IntN(20), []string{"UP", "UP", "DOWN"}[random.IntN(3)]))
			time.Sleep(5 * time.Second)
			at, full := s.machines[random.IntN(3)], eurekaCache{}
			if !full.apply(at.ask("GET /eureka/apps/")) {
				s.t.Fatalf("step %d: the hash code of the full list is wrong", step)
			}
			delta := at.ask("GET /eureka/apps/delta")
			if version, _, _ := strings.Cut(delta, "</versions__delta>"); versions[version] {
				s.t.Fatalf("step %d: the version has not changed: %s", step, version)
			} else {
				versions[version] = true
			}
			if cache.apply(delta) {
				if applied++; !maps.Equal(cache, full) {
					s.t.Fatalf("step %d: after a delta, the client has %v, want %v", step, cache, full)
				}
			}
			cache = full
		}
		m.wantAll("GET /eureka/apps/delta", "<instanceId>(999|60)<", "[60]")
		if applied < 50 {
			s.t.Errorf("only %d deltas were enough, want 50", applied)
		}
	})
}

func TestEurekaAliasSplitsNoApplication(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		for i, key := range []string{"pay/x1", "pay/x2", "pay/x1/a", "q/a"} {
			m.want(fmt.Sprintf(`POST /v3/kv/put {"key":%q,"value":%q}`, b64("/skydns/local/"+key), b64(fmt.Sprintf(`{"host":"10.0.0.1","port":%d}`, i+1))), "200")
		}
		m.wantAll("GET /eureka/apps", "<application><name>(.*?)<", "[PAY.LOCAL Q.LOCAL X1.PAY.LOCAL]")
	})
}
