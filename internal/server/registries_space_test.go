package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/internal/zk/jute"
)

const smallTree = "OKAPI_TREE_QUOTA_BYTES=1000000"

// fillTree fills a smallTree, and returns the function that undoes this.
func (m *machine) fillTree() (free func()) {
	for size := 1 << 19; size > 0; size /= 2 {
		m.ask(fmt.Sprintf(`POST /v3/kv/put {"key":%q,"value":%q}`, b64(fmt.Sprint("/zk/f", size)), b64(strings.Repeat("x", size))))
	}
	return func() {
		m.want(fmt.Sprintf(`POST /v3/kv/deleterange {"key":%q,"range_end":%q}`, b64("/zk/f"), b64("/zk/g")), "200")
	}
}

// raiseNoSpace returns the function that ends the alarm.
func (m *machine) raiseNoSpace() (free func()) {
	m.want(`POST /v3/maintenance/alarm {"action":"ACTIVATE","alarm":"NOSPACE"}`, "200")
	return func() { m.want(`POST /v3/maintenance/alarm {"action":"DEACTIVATE","alarm":"NOSPACE"}`, "200") }
}

// limitServices puts /services above a hard quota.
func (m *machine) limitServices() (free func()) {
	const quota = "/zookeeper/quota/services"
	call := func(op jute.OpCode, body []byte) {
		c := m.connectZooKeeper()
		defer c.end()
		if c.call(op, body) == nil {
			m.site.t.Fatalf("%v %q has failed", op, body)
		}
	}
	for _, path := range []string{quota, quota + "/zookeeper_limits", quota + "/zookeeper_stats"} {
		request := jute.CreateRequest{Path: path, Data: []byte("count=-1,bytes=-1=;byteHardLimit=1"), ACL: []jute.ACL{{Perms: 31, Scheme: "world", ID: "anyone"}}}
		call(jute.OpCreate, request.Append(nil))
	}
	return func() { call(jute.OpDelete, jute.AppendInt32(jute.AppendString(nil, quota+"/zookeeper_limits"), -1)) }
}

// TestConsulRefusedReportsRemoveNothing also checks that the client has a minute once there is space, and no more.
func TestConsulRefusedReportsRemoveNothing(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 1, func(_ *site, m *machine) {
		for _, fill := range []func() func(){m.fillTree, m.limitServices, m.raiseNoSpace} {
			m.want(consulService(1, `,"Check":{"DeregisterCriticalServiceAfter":"1m","TTL":"10s"}`), "200")
			free := fill()
			for range 2 {
				m.want("PUT /v1/agent/check/pass/service:1?note=alive", "507")
				time.Sleep(35 * time.Second)
			}
			free()
			time.Sleep(50 * time.Second)
			m.want(consulHealth, "critical")
			time.Sleep(15 * time.Second)
			m.want(consulHealth, "200 []")
		}
	}, smallTree, "OKAPI_ZOOKEEPER_ENFORCE_QUOTA=true")
}

// TestNacosRefusedWritesUnlistNothing lets a client reconnect and change its port in a seeded order, with and without
// space. Its last acknowledged port stays listed, and its last request counts once there is space.
func TestNacosRefusedWritesUnlistNothing(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 1, func(_ *site, m *machine) {
		random, port := rand.New(rand.NewPCG(58, 2)), 1
		c := m.dialNacos().register(port)
		c.want("BatchInstanceRequest", `{"serviceName":"web","type":"batchRegisterInstance"}`, `"errorCode":400`)
		for round := range 4 {
			free, acknowledged := m.fillTree(), port
			for range 3 {
				old := c
				if port == acknowledged && random.IntN(3) > 0 {
					c = m.dialNacos()
				} else {
					port++
				}
				kind, body := registerWeb(port)
				if c.want(kind, body, `"errorCode":507`); old != c {
					old.close()
				}
				time.Sleep(25 * time.Second)
				m.wantPorts(fmt.Sprint("without space in round ", round), fmt.Sprint([]int{acknowledged}))
			}
			free()
			for range 15 {
				time.Sleep(time.Second)
				for withdrawn := acknowledged + 1; withdrawn < port; withdrawn++ {
					m.want(fmt.Sprint("GET ns/instance?serviceName=web&ip=10.0.0.1&port=", withdrawn), "404")
				}
			}
			m.wantPorts(fmt.Sprint("with space in round ", round), fmt.Sprint([]int{port}))
		}
		old, moved := m.dialNacos().register(99), m.dialNacos()
		m.fillTree()
		moved.call(registerWeb(99))
		old.close()
		c.close()
		time.Sleep(25 * time.Second)
		m.wantPorts("after one client has moved and one has gone", "[99]")
		moved.want("InstanceRequest", `{"serviceName":"web","type":"deregisterInstance"}`, nacosSuccess)
		m.wantPorts("after a deregistration", "[]")
	}, smallTree)
}

// TestRegistriesTTLNodeActsAsLease registers during the alarm. Then the cluster is down, and then it lacks leases.
func TestRegistriesTTLNodeActsAsLease(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		m.want(`POST /v3/lease/grant {"TTL":9000}`, "200")
		free := m.raiseNoSpace()
		m.want(eurekaInstance(1, `,"leaseInfo":{"durationInSecs":20}`), "204")
		s.down(m)
		time.Sleep(time.Minute)
		s.serveRegistries(m)
		free()
		for range 4 {
			time.Sleep(10 * time.Second)
			m.want("PUT /eureka/apps/WEB/1", "200")
		}
		time.Sleep(25 * time.Second)
		m.wantUp("[]")
	}, "OKAPI_REAP_INTERVAL=1s", "OKAPI_MAX_LEASES=1")
}
