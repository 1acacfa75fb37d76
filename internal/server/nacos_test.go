package server

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
)

const (
	nacosSuccess = `"success":true`
	webInstance  = "?serviceName=web&ip=10.0.0.1&port=1"
	appConfig    = "cs/configs?group=g&dataId=a.yml"
)

func registerWeb(port int) (kind, body string) {
	return "InstanceRequest", fmt.Sprintf(`{"serviceName":"web","type":"registerInstance","instance":{"ip":"10.0.0.1","port":%d}}`, port)
}

func (c *nacosClient) register(port int) *nacosClient {
	c.t.Helper()
	kind, body := registerWeb(port)
	c.want(kind, body, nacosSuccess)
	return c
}

func TestNacosInstancesEndWithTheirConnection(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		reader := m.dialNacos()
		reader.want("SubscribeServiceRequest", `{"serviceName":"web","subscribe":true}`, `"hosts":[]`)
		old := m.dialNacos().register(9).register(1)
		reader.wantPush(`"port":1,`)
		m.wantPorts("after a second registration", "[1]")
		moved := m.dialNacos().register(1)
		old.close()
		time.Sleep(time.Second)
		m.wantPorts("after a takeover", "[1]")
		close(m.dialNacos().register(2).paused)
		time.Sleep(26 * time.Second)
		m.wantPorts("beside a paused client", "[1]")
		m.want("DELETE /okapi/v1/services/web/instances/10.0.0.1:1@nacos", "200")
		reader.wantPush(`"hosts":[]`)
		time.Sleep(5 * time.Second)
		reader.wantPush(`"port":1,`)
		moved.close()
		reader.wantPush(`"hosts":[]`)
	})
}

func TestNacosDrainOutlastsAReconnect(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		m.dialNacos().register(1)
		m.want("PUT ns/instance"+webInstance+"&enabled=false", "200 ok")
		m.dialNacos().register(1)
		m.want("PUT ns/instance"+webInstance+"&weight=2&healthy=false", "200 ok")
		m.want("PUT ns/instance"+webInstance+"&enabled=", "400")
		m.wantPorts("after another update", "[]")
		m.dialNacos().register(1)
		m.want("GET ns/instance"+webInstance, `"weight":2,"healthy":true,"enabled":false`)
		m.wantPorts("after a drain", "[]")
		m.want("GET /okapi/v1/services/web", `"status":"draining"`)
		time.Sleep(6 * time.Second)
		m.dialNacos().register(1).close()
		time.Sleep(6 * time.Second)
		m.want("GET /okapi/v1/services/web", `"status":"draining"`)
		m.want("PUT ns/instance"+webInstance+"&enabled=true&weight=0.5", "200 ok")
		m.want("GET ns/instance/list?serviceName=web", `"weight":0.5,"healthy":true`)
		m.want("PUT /okapi/v1/services/web/instances/10.0.0.1:1@nacos?status=draining", "200")
		m.dialNacos().register(1)
		m.wantPorts("after a drain through okapi's API", "[]")
		m.want("POST ns/instance"+webInstance, "400")
		m.dialNacos().want("InstanceRequest", `{"serviceName":"web","type":"deregisterInstance","instance":{"ip":"10.0.0.1","port":1}}`, nacosSuccess)
		m.want("GET ns/instance"+webInstance, "404")
	})
}

// TestNacosKeepsLiveInstances stops members in a seeded order, with and without a quorum. Like Go's, each client
// registers once after it has moved. No list ever lacks an instance.
func TestNacosKeepsLiveInstances(t *testing.T) {
	effort.Slow(t)
	withRegistries(t, 3, func(s *site, _ *machine) {
		draw := rand.New(rand.NewPCG(58, 0))
		at := append([]*machine(nil), s.machines...)
		for i, m := range at {
			m.dialNacos().register(i + 1)
		}
		for round := range effort.Pick(2, 4) {
			draw.Shuffle(3, func(i, j int) { s.machines[i], s.machines[j] = s.machines[j], s.machines[i] })
			stopped, survivor := s.machines[:1+round%2], s.machines[2]
			s.down(stopped...)
			for i := range at {
				if !at[i].runs() {
					at[i] = survivor
					survivor.dialNacos().call(registerWeb(i + 1))
				}
			}
			for step := range 20 {
				if time.Sleep(3 * time.Second); step == 9 {
					s.serveRegistries(stopped...)
				}
				survivor.wantPorts(fmt.Sprintf("in round %d, step %d", round, step), "[1 2 3]")
			}
		}
	})
}

func TestNacosWithoutAQuorum(t *testing.T) {
	withRegistries(t, 3, func(s *site, m *machine) {
		m.want("POST "+appConfig+" content=one", "200 true")
		c := m.dialNacos().register(1)
		s.down(s.machines[1:]...)
		m.want("GET "+appConfig+".new", "503") // before the member counts as cut off
		time.Sleep(10 * time.Second)
		c.wantPush("ConnectResetRequest")
		c.want("HealthCheckRequest", "{}", nacosSuccess)
		m.want("GET "+appConfig, "200 one")
		m.want("GET "+appConfig+".new", "503")
		c.want("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"group":"g","dataId":"a.yml","md5":"newer"}]}`, `"changedConfigs":[]`)
		m.want("POST "+appConfig+" content=two", "503")
		m.want("PUT ns/instance/beat?serviceName=other&ip=10.0.0.1&port=1", "503")
		s.serveRegistries(s.machines[1:]...)
		c.wantPush("ConfigChangeNotifyRequest")
	})
}

func TestNacosBeats(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		m.want("PUT ns/instance/beat"+webInstance, `"code":20404`)
		m.want(`PUT ns/instance/beat?serviceName=DEFAULT_GROUP@@web beat={"ip":"10.0.0.1","port":"1","metadata":{"v":2}}`, `"code":10200`)
		m.want("GET ns/instance"+webInstance, `"metadata":{"v":"2"}`)
		m.want("POST ns/instance"+webInstance+"0&ephemeral=False&clusterName=None&metadata=a=b,c=d", "200 ok")
		m.want("GET ns/instance"+webInstance+"0", `"metadata":{"a":"b","c":"d"}`)
		m.want("POST ns/instance"+webInstance+"0", "400")
		for range 3 {
			time.Sleep(10 * time.Second)
			m.want("PUT ns/instance/beat"+webInstance, `"code":10200`)
			m.want("PUT ns/instance/beat"+webInstance+"0", `"code":10200`)
		}
		time.Sleep(35 * time.Second)
		m.want("DELETE ns/instance"+webInstance+"0", "400")
		m.wantPorts("without beats", "[10]")
		m.want("DELETE ns/instance"+webInstance+"0&ephemeral=false", "200 ok")
		m.wantPorts("after deregistering", "[]")
	})
}

func TestNacosNames(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		const service = "serviceName=a/b*&groupName=g&namespaceId=dev"
		m.want("POST ns/instance "+service+`&ip=10.0.0.1&port=1&clusterName=eu&weight=250.5&metadata={"k":""}`, "200 ok")
		m.want("GET ns/instance/list?"+service, `"weight":250.5,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"eu","serviceName":"g@@a/b*","metadata":{"k":""}`)
		m.want("GET ns/instance/list?clusters=us&"+service, `"hosts":[]`)
		m.want("GET ns/instance/list?serviceName=a/b*&groupName=g", `"hosts":[]`)
		m.want("GET /okapi/v1/services/dev@@g@@a%2Fb*", `"zone":"eu"`)
		m.want("PUT /okapi/v1/services/web/instances/a?ttl=1m&address=h:7", "200")
		m.wantPorts("beside okapi's API", "[7]")
		m.want("GET ns/service/list?pageSize=9&"+service, `{"count":1,"doms":["a/b*"]}`)
		m.want("GET ns/service/list?pageSize=9&namespaceId=public", `{"count":1,"doms":["web"]}`)
		m.want("GET ns/service/list?pageSize=9223372036854775807&pageNo=9223372036854775807", `{"count":1,"doms":[]}`)
	})
}

func TestNacosConfiguration(t *testing.T) {
	withRegistries(t, 1, func(s *site, m *machine) {
		const name, md5OfOne = `"group":"g","dataId":"a.yml"`, "f97c5d29941bfb1b2fdab0874906ab82"
		c := m.dialNacos()
		c.want("ConfigQueryRequest", "{"+name+"}", `"errorCode":300`)
		c.want("ConfigBatchListenRequest", `{"listen":true,"configListenContexts":[{"tenant":"public",`+name+"}]}", `"changedConfigs":[]`)
		c.want("ConfigPublishRequest", `{"content":"one","casMd5":"0",`+name+"}", nacosSuccess)
		c.wantPush(`"tenant":"public"`)
		c.want("ConfigPublishRequest", `{"content":"two","casMd5":"0",`+name+"}", `"errorCode":409`)
		c.want("ConfigQueryRequest", "{"+name+"}", `"content":"one","contentType":"yaml"`)
		polled := make(chan string, 1)
		go func() {
			polled <- m.ask("POST cs/configs/listener Listening-Configs=a.yml%02g%02"+md5OfOne+"%01", "Long-Pulling-Timeout", "30000")
		}()
		time.Sleep(25 * time.Second) // longer than other requests may take
		c.want("ConfigPublishRequest", `{"content":"two","casMd5":"`+md5OfOne+`",`+name+"}", nacosSuccess)
		if got := await(s.t, polled); got != "200 a.yml%02g%01" {
			s.t.Errorf("the listener got %s, want the changed name", got)
		}
		c.wantPush("ConfigChangeNotifyRequest")
		m.put("/zk/nacos/public/g/a.yml")
		c.wantPush("ConfigChangeNotifyRequest")
		m.want("POST "+appConfig+" content=a=1;b=2", "200 true")
		m.want("DELETE "+appConfig+" --x", "400", "Content-Type", "multipart/form-data; boundary=x")
		m.want("DELETE "+appConfig+" tenant=dev", "200 true")
		m.want("DELETE "+appConfig+"&tenant=dev tenant=", "200 true")
		m.want("GET "+appConfig, "200 a=1;b=2")
		m.want("DELETE "+appConfig, "200 true")
		m.wantAll("POST cs/configs/listener Listening-Configs=a.yml%02g%02d41d8cd98f00b204e9800998ecf8427e%01", "(a.yml)", "[]")
		m.want("GET /okapi/v1/item?name=/nacos/public/g/a.yml", "404")
	})
}

func TestNacosRefusals(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		for _, fields := range []string{"ip=", "ip=0.0.0.0", "port=70000", "port=x", "weight=-1", "weight=NaN", "serviceName=..", "groupName=a@b", "metadata=[", "a=%zz",
			"serviceName=" + strings.Repeat("a", 257), `metadata={"k":"` + strings.Repeat("v", 65_400) + `"}`,
		} {
			m.want("POST ns/instance"+webInstance+" "+fields, "400 okapi: ")
		}
		m.want("POST ns/instance"+webInstance, "403", "Origin", "http://other.example.test")
		m.wantPorts("after refusals", "[]")
		m.want("POST "+appConfig+" content=+", "400")
		m.want("POST "+appConfig+" content=x", "501 okapi: gray", "betaIps", "10.0.0.1")
		m.want("POST "+appConfig+" content="+strings.Repeat("x", 2<<20), "413")
		m.want("GET "+appConfig, "404")
		m.want("POST cs/configs/listener Listening-Configs=a", "400")
		m.want("GET console/namespaces", "501")
		c := m.dialNacos()
		c.want("LockOperationRequest", "{}", "LockOperationRequest is not supported")
		c.want("InstanceRequest", "{", "cannot be read")
		c.want("BatchInstanceRequest", `{"instances":[`+strings.Repeat("{},", 1<<20)+"{}]}", "do it in several")
	})
}

func TestNacosPermissions(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		login := func(user string) string {
			return regexp.MustCompile(`"accessToken":"(.*?)"`).FindStringSubmatch(m.ask("POST auth/users/login?username=" + user + " password=pw"))[1]
		}
		m.want("POST auth/users/login?username=root password=wrong", "403")
		root := login("root")
		m.want(`POST /v3/auth/user/add {"name":"reader","password":"pw"}`, "200", "Authorization", root)
		writes := []string{"POST " + appConfig + "&content=secret", "POST ns/instance" + webInstance}
		for _, request := range writes {
			m.want(request+"&accessToken="+root, "200")
		}
		m.want("GET "+appConfig+"&username=root&password=pw", "200 secret")
		m.want("GET "+appConfig+"&username=root&password=wrong", "403")
		reader := login("reader")
		for _, request := range append(writes, "GET "+appConfig, "DELETE "+appConfig, "DELETE ns/instance"+webInstance, "PUT ns/instance/beat"+webInstance) {
			for _, token := range []string{"", "wrong", reader} {
				m.want(request+"&accessToken="+token, "403 okapi: ")
			}
		}
		m.want("GET ns/instance/list?serviceName=web&accessToken="+root, `"port":1`)
		m.want("GET ns/instance/list?serviceName=web&accessToken="+reader, `"hosts":[]`)
		m.want("GET ns/service/list?pageSize=9&accessToken="+reader, `"count":0`)
		late, valid := m.dialNacos(), m.dialNacos()
		valid.token = root
		late.call(registerWeb(2))
		valid.register(3)
		time.Sleep(5 * time.Second)
		if late.wantPush("ConnectResetRequest"); len(valid.pushes) > 0 {
			m.site.t.Errorf("a client with a valid token got %s, want no push", <-valid.pushes)
		}
		m.dialNacos().want("ConfigQueryRequest", `{"group":"g","dataId":"a.yml"}`, `"errorCode":403`)
	}, "OKAPI_ROOT_PASSWORD=pw", "OKAPI_BCRYPT_COST=4")
}

// TestNacosRefusedUpdateKeepsTheInstance takes the entry away for a moment, so that an update is refused for good.
func TestNacosRefusedUpdateKeepsTheInstance(t *testing.T) {
	withRegistries(t, 1, func(_ *site, m *machine) {
		c := m.dialNacos().register(1)
		m.want("DELETE /okapi/v1/services/web/instances/10.0.0.1:1@nacos", "200")
		m.want("POST ns/instance"+webInstance+"&ephemeral=false", "200")
		kind, body := registerWeb(1)
		c.want(kind, body, `"errorCode":400`)
		m.want("DELETE ns/instance"+webInstance+"&ephemeral=false", "200")
		time.Sleep(6 * time.Second)
		m.wantPorts("after the refusal", "[1]")
	})
}
