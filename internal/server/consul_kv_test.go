package server

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/support/parallel"
	"github.com/okapi-kv/okapi/internal/support/wait"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

func (m *machine) indexed(request string) (string, int) {
	text, header := m.exchange(request)
	index, _ := strconv.Atoi(header.Get("X-Consul-Index"))
	return text, index
}

func (m *machine) createSession(body string, headers ...string) string {
	return regexp.MustCompile(`[0-9a-f-]{36}`).FindString(m.ask("PUT /v1/session/create "+body, headers...))
}

func (m *machine) compactAll() {
	m.write()
	_, revision := m.indexed("GET /v1/kv/missing")
	m.want(fmt.Sprintf(`POST /v3/kv/compaction {"revision":%d,"physical":true}`, revision), "200")
}

// TestConsulWatchersMissNothing makes seeded changes. Watchers move among the members, and like Prometheus drop a
// response whose index has not risen. After each change, each has what a new client would get, and is waiting.
func TestConsulWatchersMissNothing(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 3, func(s *site, m *machine) {
		queries := []string{"kv/a?recurse", "kv/a1?", "kv/?keys", "session/list?", "health/service/web?", "catalog/services?", "health/state/any?"}
		var seen sync.Map
		var requests atomic.Int32
		for _, query := range queries {
			go func() {
				for turn, known := 0, 0; s.t.Context().Err() == nil; turn++ {
					if text, index := s.machines[turn%3].indexed(fmt.Sprintf("GET /v1/%s&index=%d", query, known)); index > known {
						seen.Store(query, text)
						known = index
					}
					requests.Add(1)
					wait.Sleep(s.t.Context(), time.Millisecond)
				}
			}()
		}
		random, session := rand.New(rand.NewPCG(58, 2)), ""
		for step := range 80 {
			n := random.IntN(2) + 1
			key := fmt.Sprint("/v1/kv/a", n)
			changes := []string{
				fmt.Sprint("PUT ", key, " ", step), "PUT " + key + "?flags=7", "PUT " + key + "?acquire=" + session, "PUT " + key + "?release=" + session, "DELETE " + key,
				fmt.Sprintf(`POST /v3/kv/deleterange {"key":%q}`, b64(fmt.Sprint("consul/a", n))), "PUT /v1/kv/a1?acquire=" + session,
				consulService(n, ""), fmt.Sprint("PUT /v1/agent/service/deregister/", n), eurekaInstance(3, ""), "DELETE /eureka/apps/WEB/3",
			}
			change := changes[random.IntN(len(changes))]
			if m.ask(change); step%5 == 0 {
				m.ask("PUT /v1/session/destroy/" + session)
				session = m.createSession(fmt.Sprintf(`{"LockDelay":0,"Behavior":%q}`, []string{"release", "delete"}[n-1]))
			} else if step%7 == 0 {
				m.compactAll()
			}
			time.Sleep(300 * time.Millisecond)
			for _, query := range queries {
				if got, _ := seen.Load(query); got != m.ask("GET /v1/"+query) {
					s.t.Fatalf("step %d, %s: the watcher of %s has %s, want %s", step, change, query, got, m.ask("GET /v1/"+query))
				}
			}
			if n := requests.Swap(0); n > 30 {
				s.t.Fatalf("step %d, %s: the watchers have sent %d requests", step, change, n)
			}
		}
	})
}

func TestConsulIndexOutlastsACompaction(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		m.want("PUT /v1/kv/config/a 1", "200 true")
		_, before := m.indexed("GET /v1/kv/config/?recurse")
		m.want("PUT /v1/kv/config/a 1", "200 true")
		m.compactAll()
		if text, after := m.indexed(fmt.Sprint("GET /v1/kv/config/?recurse&wait=55s&index=", before)); after != before {
			s.t.Errorf("the index has moved from %d to %d: %s", before, after, text)
		}
		m.compactAll() // So does a restore, and the client may have a value that is lost.
		if _, index := m.indexed(fmt.Sprint("GET /v1/kv/config/a?wait=1s&index=", before+1)); index <= before+1 {
			s.t.Errorf("an index that cannot be checked was confirmed: %d", index)
		}
		if _, index := m.indexed("GET /v1/kv/config/?recurse&index=999999"); index < before || index > before+100 {
			s.t.Errorf("after an index of another cluster: %d, want one of this cluster", index)
		}
	})
}

func TestConsulLocks(t *testing.T) {
	withRegistries(t, 3, func(s *site, m *machine) {
		const lock = "PUT /v1/kv/lock?flags=3304740253564472344&acquire="
		first, second := m.createSession(`{"TTL":"10s"}`), m.createSession(`{"Behavior":"delete"}`)
		m.want(lock+second, "200 true")
		m.want("PUT /v1/kv/lock?release="+first, "200 false")
		m.want("PUT /v1/kv/lock?release="+second, "200 true")
		m.want(lock+first, "200 true")
		m.want("GET /v1/kv/lock", `"Flags":3304740253564472344,"Key":"lock","LockIndex":2`)
		m.want("PUT /v1/kv/lock plain", "200 true")
		time.Sleep(19 * time.Second)
		m.want("GET /v1/kv/lock", first)
		m.want(lock+second, "200 false")
		time.Sleep(10 * time.Second)
		m.want("PUT /v1/session/renew/"+first, "404")
		m.want(lock+first, "500 invalid session")
		m.want("GET /v1/kv/lock?raw", "200 plain")
		s.machines[1].want(lock+second, "200 false")
		time.Sleep(8 * time.Second)
		m.want(lock+second, "200 true")
		m.want("PUT /v1/session/destroy/"+second, "200 true")
		m.want("GET /v1/kv/lock", "404")
		_, index := m.indexed("GET /v1/kv/lock")
		waiting := make(chan string, 1)
		go func() { waiting <- m.ask(fmt.Sprint("GET /v1/kv/lock?index=", index)) }()
		time.Sleep(time.Second)
		s.down(s.machines[1:]...)
		if time.Sleep(6 * time.Second); len(waiting) == 0 || !strings.HasPrefix(<-waiting, "500") {
			s.t.Error("a waiting read has not learned that the quorum is gone")
		}
		m.want("GET /v1/kv/lock", "500")
		m.want("GET /v1/kv/lock?stale", "404")
	})
}

// TestConsulConditionsHaveOneWinner sends each write to all members at once.
func TestConsulConditionsHaveOneWinner(t *testing.T) {
	withRegistries(t, 3, func(s *site, m *machine) {
		sessions := []string{m.createSession(""), m.createSession(""), m.createSession("")}
		for round := range 10 {
			for _, request := range []string{"PUT /v1/kv/l%d?acquire=%s", "PUT /v1/kv/c%d?cas=0 %s",
				`PUT /v1/txn [{"KV":{"Verb":"check-not-exists","Key":"t%d"}},{"KV":{"Verb":"set","Key":"%s"}},{"KV":{"Verb":"set","Key":"t%[1]d"}}]`,
			} {
				var winners atomic.Int32
				parallel.Run(3, func(i int) {
					if got := s.machines[i].ask(fmt.Sprintf(request, round, sessions[i])); strings.HasPrefix(got, "200") && got != "200 false" {
						winners.Add(1)
					}
				})
				if winners.Load() != 1 {
					s.t.Fatalf("%s has %d winners, want 1", request, winners.Load())
				}
			}
		}
	})
}

// TestConsulLockOutlastsAnUndo restores to before the key existed, and to between two acquisitions.
func TestConsulLockOutlastsAnUndo(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		const lock = " /v1/kv/app/lock?flags=7&"
		other := m.createSession("")
		for range 2 {
			session := m.createSession(`{"LockDelay":0}`)
			_, revision := m.indexed("GET /v1/kv/missing")
			m.want("PUT"+lock+"acquire="+session+" new", "200 true")
			m.want(fmt.Sprintf(`POST /okapi/v1/restore {"name":"key:consul/app/","recursive":true,"rev":%d}`, revision), "200")
			m.want("GET"+lock, session+`","Value":null`)
			m.want("GET"+lock, `"Flags":7`)
			m.want("PUT"+lock+"acquire="+other, "200 false")
			_, before := m.indexed("GET" + lock)
			m.compactAll()
			m.want("PUT /v1/session/destroy/"+session, "200")
			if _, after := m.indexed(fmt.Sprint("GET", lock, "wait=1s&index=", before)); after <= before {
				s.t.Errorf("the end of the session has moved the index from %d to %d", before, after)
			}
			m.want("PUT"+lock, "200 true")
		}
	})
}

func TestConsulLocksAreListed(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		const contend = `POST /okapi/v1/lock {"name":"key:consul/job","owner":"1","ttl_ms":5000,"begin":true}`
		first, second := m.createSession(`{}`), m.createSession(`{}`)
		m.want("PUT /v1/kv/job?acquire="+first, "200 true")
		m.want("GET /okapi/v1/locks?name=key:consul/job", `"name":"key:consul/job","kind":"lock","like":"consul"`)
		m.want(contend, "is in use (consul lock)")
		_, index := m.indexed(fmt.Sprintf(`PUT /v1/txn [{"KV":{"Verb":"unlock","Key":"job","Session":%q}},{"KV":{"Verb":"lock","Key":"job","Session":%q}}]`, first, second))
		m.wantAll("GET /okapi/v1/locks", `"holds":true,"who":"session `+second+`".*"token":(\d+)`, fmt.Sprint([]int{index}))
		m.want("PUT /v1/kv/job?release="+second, "200 true")
		m.want(contend, `"holds":true`)
	})
}

func TestConsulTxnResultsHaveABound(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		m.want("PUT /v1/kv/large "+strings.Repeat("x", 512<<10), "200 true")
		m.want("PUT /v1/txn ["+strings.Repeat(`{"KV":{"Verb":"get","Key":"large"}},`, 17)+`{"KV":{"Verb":"set","Key":"a"}}]`, "400")
		m.want("GET /v1/kv/a", "404")
	})
}

func TestConsulLockIsNoService(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		session := m.createSession(`{"Behavior":"delete"}`)
		for _, key := range []string{"shards/3", "service/web/10.0.0.5:80"} {
			m.want("PUT /v1/kv/"+key+"?acquire="+session+" 10.0.0.5:80", "200 true")
		}
		m.wantAll("GET /okapi/v1/services", `"name":"(.*?)"`, "[]")
		m.want(`POST /v3/lease/grant {"ID":700,"TTL":60}`, "200") // go-zero may use the same prefix.
		m.want(fmt.Sprintf(`POST /v3/kv/put {"key":%q,"value":%q,"lease":700}`, b64("consul/700"), b64("10.0.0.6:80")), "200")
		m.want("GET /okapi/v1/services/consul", "10.0.0.6:80")
	})
}
