package services

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

// summary returns the layout, DNS label, status and weight of each instance.
func (s items) summary(entries ...Entry) string {
	var lines []string
	for _, service := range s.find(entries) {
		for _, in := range service.Instances {
			lines = append(lines, strings.TrimSpace(fmt.Sprintln(service.Layout, service.DNSLabel, in.Status, in.Weight, in.Alias)))
		}
	}
	return strings.Join(lines, ", ")
}

type summaries []struct{ name, value, want string }

func (all summaries) check(t *testing.T, others items) {
	t.Helper()
	for _, c := range all {
		if got := others.summary(entryAt(c.name, c.value)); got != c.want {
			t.Errorf("%s = %s: got %q, want %q", c.name, c.value, got, c.want)
		}
	}
}

func TestStatusFollowsTheFramework(t *testing.T) {
	spring := func(metadata string) string {
		return curatorJSON(`"payload":{"@class":"org.springframework.cloud.X","metadata":{` + metadata + `}}`)
	}
	summaries{
		{"/nerve/services/pay/a_0000000001", `{"host":"h","port":1,"weight":0}`, "nerve pay draining 0"},
		{"/nerve/services/pay/sherlock_0000000001", `{"host":"h","port":1}`, "nerve pay up 0"},
		{"key:/microservices/pay/7", `{"id":"7","name":"pay","metadata":{"weight":"0"},"endpoints":["h:1"]}`, "kratos pay draining 0"},
		{"key:kitex/registry-etcd/pay/h:1", `{"address":"h:1","weight":0}`, "kitex pay up 10"},
		{"key:kitex/registry-etcd/pay/h:1", `{"address":"h:1","weight":-1}`, "kitex pay up 10"},
		{"key:/skydns/pay/a", `{"host":"h","weight":0}`, "skydns pay up 0 a.pay"},
		{"/pay/member_0000000001", `{"serviceEndpoint":{"host":"h","port":1},"status":"WARNING"}`, "serverset pay down 0"},
		{"/pay/member_0000000001", `{"serviceEndpoint":{"host":"h","port":1},"status":"ALIVE"}`, "serverset pay up 0"},
		{"/services/pay/u", spring(`"instance_status":"RUNNING"`), "spring-cloud pay down 0"},
		{"/services/pay/u", spring(`"instance_status":"Up"`), "spring-cloud pay up 0"},
		{"/service/pg/members/a", `{"conn_url":"postgres://h:1","state":"starting after custom bootstrap"}`, "patroni pg starting 0"},
	}.check(t, nil)
}

func TestCustomPrefixIsTheRoot(t *testing.T) {
	summaries{
		{"key:/eu/pay/1", `{"name":"pay","nodes":[{"address":"h:1"}]}`, "go-micro pay--eu up 0"},
		{"/micro-registry/pay/1", `{"name":"pay","nodes":[{"address":"h","port":1}]}`, "go-micro pay--micro-registry up 0"},
		{"key:eu/pay/h:1", `{"network":"tcp","address":"h:1","weight":5}`, "kitex pay--eu up 5"},
		{"key:eu/pay/owner", `{"network":"tcp","address":"h:1","weight":5}`, ""},
		{"key:/eu/a/pay/7", `{"id":"7","name":"a/pay","endpoints":["h:1"]}`, "kratos a-pay--eu up 0"},
		{"key:/microservices/a/pay/7", `{"id":"7","name":"a/pay","endpoints":["h:1"]}`, "kratos a-pay up 0"},
		{"key:eu/pay/7", "h:1", "go-zero eu-pay up 0"},
		{providers + url.QueryEscape("dubbo://h:1/org.Pay?default.version=2"), "", "dubbo org-pay-2 up 0 org.Pay"},
		{"key:/eu/coredns/local/pay/a", `{"host":"h"}`, "skydns pay-local--eu-coredns up 0 a.pay.local"},
		{"key:/eu/local/pay/a", `{"host":"h"}`, ""},
		{"/eu/available/h:1", "", "bookkeeper bookkeeper--eu up 0"},
		{"/us/available/h:3181", "", "bookkeeper bookkeeper--us up 0"},
		{"/workers/available/h:1", "", ""},
		{"key:/eu/pg/members/a", `{"conn_url":"postgres://h:1"}`, "patroni pg--eu up 0"},
	}.check(t, items{"/eu/LAYOUT": "2"})
}

func TestValueCannotNameAnotherService(t *testing.T) {
	summaries{
		{"key:/micro/registry/blog/1", `{"name":"pay","nodes":[{"address":"h:1"}]}`, "go-micro blog unreadable 0"},
		{"key:/services/blog/1", `{"name":"pay","nodes":[{"address":"h:1"}]}`, ""},
		{"key:/microservices/blog/7", `{"id":"7","name":"pay","endpoints":["h:1"]}`, ""},
	}.check(t, nil)
}

func TestLockIsNoService(t *testing.T) {
	const holder = `{"host":"h","port":1}`
	summaries{
		{"key:/vitess/global/keyspaces/k/locks/3735928559", `{"Action":"ApplySchema"}`, ""},
		{"key:/vitess/global/elections/vtctld/locks/3735928559", "h:1", ""},
		{"key:/jobs/3735928559", "worker 7", ""},
		{"key:/dm-master/leader/deadbeef", `{"id":"m1","addr":"h:1"}`, ""},
		{"key:/skydns/lock/deadbeef", "", ""},
		{"key:/dns/leader/deadbeef", holder, ""},
		{"/job/0a__lock__0000000001", holder, ""},
		{"/job/_c_0a-__WRIT__0000000001", holder, ""},
		{"/job/n_0000000001", holder, ""},
		{"/job/_c_0a-latch-0000000001", curatorJSON(`"payload":null`), ""},
		{"/ledgers/available/x-12-0000000001", "", ""},
		{"key:locks/3735928559", "h:1", "go-zero locks up 0"},
		{"key:pay/deadbeef", `{"Op":0,"Addr":"h:1"}`, "grpc pay up 0"},
	}.check(t, nil)
	got := items{}.summary(entryAt("key:pay/a", `{"Op":0,"Addr":"h:1"}`), entryAt("key:pay/deadbeef", "h:1"))
	if want := "grpc pay up 0"; got != want {
		t.Errorf("with an election in the folder of a service: got %q, want %q", got, want)
	}
}
