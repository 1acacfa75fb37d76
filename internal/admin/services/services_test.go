package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

// owner is the session or lease of the entries: 3735928559 in decimal.
const owner = 0xdeadbeef

func entryAt(name, value string) Entry {
	parsed, _ := api.ParseName(name) // An invalid name becomes the empty key.
	return Entry{Name: parsed, Value: []byte(value), Owner: owner}
}

// items is a Source.
type items map[string]string

func (s items) Value(item api.Name) []byte { return []byte(s[item.String()]) }

func (s items) Children(folder api.Name, limit int) (all []api.Name) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if parentOf(name) == strings.TrimSuffix(folder.String(), "/") && len(all) < limit {
			all = append(all, entryAt(name, "").Name)
		}
	}
	return all
}

func (s items) find(entries []Entry) []api.Service {
	return Group(NewDecoder(s).DecodeAll(entries))
}

const clickHouseHost = "/clickhouse/tables/01/hits/replicas/r1/host"

func find(entries []Entry) []api.Service {
	return items{clickHouseHost: "host: ch1\nport: 9009\ntcp_port: 9000\ndatabase: db\ntable: hits\n"}.find(entries)
}

// describe returns a line for each instance.
func describe(all []api.Service) (lines []string) {
	for _, s := range all {
		for _, in := range s.Instances {
			line := fmt.Sprintf("%s %s at %v: %s %v", s.Layout, s.Name, s.At, in.Status, in.Endpoints)
			if in.Weight != 0 || in.Zone != "" || in.Version != "" {
				line += fmt.Sprintf(" %d/%s/%s", in.Weight, in.Zone, in.Version)
			}
			if in.Tags != nil {
				line += " " + strings.TrimPrefix(fmt.Sprint(in.Tags), "map")
			}
			lines = append(lines, line)
		}
	}
	return lines
}

func curatorJSON(more string) string {
	return `{"name":"pay","id":"u","address":"10.0.0.5","port":8080,"registrationTimeUTC":1,"serviceType":"DYNAMIC",` + more + `}`
}

const providers = "/dubbo/org.Pay/providers/"

// examples have an entry of each layout. want is empty for an entry that only looks like one.
var examples = []struct{ name, value, want string }{
	{providers + url.QueryEscape("dubbo://ann:secret@10.0.0.5:20880/org.Pay?application=pay&group=eu&version=1.0&weight=50"), "10.0.0.5",
		"dubbo eu/org.Pay:1.0 at /dubbo/org.Pay/providers: up [dubbo://10.0.0.5:20880] 50//1.0 [application:pay]"},
	{"key:" + providers + url.QueryEscape("tri://[::1]:50051/org.Pay?disabled=true"), "", "dubbo org.Pay at key:/dubbo/org.Pay/providers/: down [tri://[::1]:50051]"},
	{providers + "%zz", "", "dubbo org.Pay at /dubbo/org.Pay/providers: unreadable []"},
	{"/dubbo/org.Pay/consumers/" + url.QueryEscape("consumer://10.0.0.5:1/org.Pay"), "", ""},
	{"/cloud/eu/providers/aws", "", ""},
	{"/services/pay/10.0.0.5:8080", curatorJSON(`"payload":{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance","metadata":{"dubbo.endpoints":"[{\"port\":20880,\"protocol\":\"tri\"}]","zone":"a"}}`),
		"dubbo-application pay at /services/pay: up [tri://10.0.0.5:20880] 0/a/"},
	{"key:/services/pay/h:1", `{"serviceName":"pay","host":"h","port":1,"metadata":{"dubbo.metadata.revision":"7"}}`, "dubbo-application pay at key:/services/pay/: up [h:1]"},
	{"/services/pay/u", curatorJSON(`"payload":{"@class":"org.springframework.cloud.zookeeper.discovery.ZookeeperInstance","metadata":{"instance_status":"OUT_OF_SERVICE","team":"x"}}`),
		"spring-cloud pay at /services/pay: down [10.0.0.5:8080] [team:x]"},
	{"/any/pay/u", curatorJSON(`"sslPort":8443,"payload":"dubbo.x","enabled":false`), "curator pay at /any/pay: down [10.0.0.5:8080 10.0.0.5:8443] [tls:10.0.0.5:8443]"},
	{"/any/pay/u", `{"address":"10.0.0.5","port":null,"sslPort":null,"registrationTimeUTC":1}`, "curator pay at /any/pay: up [10.0.0.5]"},
	{"/services/pay/u", "{", ""},
	{"/aurora/prod/pay/member_0000000003", `{"serviceEndpoint":{"host":"h","port":80},"additionalEndpoints":{"admin":{"host":"h","port":99}},"status":"STARTING","shard":3}`,
		"serverset aurora/prod/pay at /aurora/prod/pay: starting [h:80] [admin:h:99 shard:3]"},
	{"/nerve/pay/services/i-1_0000000003", `{"host":"h","port":"3000","name":"i-1","weight":2}`, "nerve pay at /nerve/pay/services: up [h:3000] 2// [name:i-1]"},
	{"/k/brokers/ids/1", `{"host":null,"port":-1,"endpoints":["SASL_SSL://a:9093"],"rack":"dc1"}`, "kafka kafka at /k/brokers/ids: up [SASL_SSL://a:9093] 0/dc1/ [id:1]"},
	{"/brokers/ids/1", `{"host":"a","port":9092}`, "kafka kafka at /brokers/ids: up [a:9092] [id:1]"},
	{"/brokers/ids/1", `{"host":"a","port":70000}`, "kafka kafka at /brokers/ids: unreadable []"},
	{"/live_nodes/solr_1:8983_solr", "", "solr solr at /live_nodes: up [solr_1:8983]"},
	{"/hbase/rs/h,16020,1700000000000", "\xff", "hbase hbase at /hbase/rs: up [h:16020]"},
	{"/app/rs/x", "", ""},
	{"/ledgers/available/readonly/h:3181", "", "bookkeeper bookkeeper at /ledgers/available: up [h:3181] [mode:read-only]"},
	{"/ledgers/available/bk-1", "", "bookkeeper bookkeeper at /ledgers/available: up [] [id:bk-1]"},
	{"/clickhouse/tables/01/hits/replicas/r1/is_active", "", "clickhouse 01/hits at /clickhouse/tables/01/hits/replicas: up [ch1:9000] [database:db replica:r1 table:hits]"},
	{"key:/service/main/members/pg1", `{"conn_url":"postgres://ann:secret@h:5432/postgres","api_url":"http://h:8008/patroni","state":"running","role":"replica"}`,
		"patroni main at key:/service/main/members/: up [postgres://h:5432/postgres http://h:8008/patroni] [role:replica state:running]"},
	{"/service/main/1/members/pg1", `{"api_url":"http://h:8008","state":"stopped"}`, "patroni main/1 at /service/main/1/members: down [http://h:8008] [state:stopped]"},
	{"key:/service/main/leader", "h:5432", ""},
	{"key:svc/pay/x", `{"Op":0,"Addr":"h:50051","Metadata":{"weight":3}}`, "grpc svc/pay at key:svc/pay/: up [h:50051] 3//"},
	{"key:pay/http://h:1", `{"Op":0,"Addr":"http://h:1","Metadata":null}`, "grpc pay at key:pay/: up [http://h:1]"},
	{"key:pay.rpc/3735928559", "h:8080", "go-zero pay.rpc at key:pay.rpc/: up [h:8080]"},
	{"key:election/deadbeef", "h:8080", ""},
	{"key:/services/pay/h:8080", "http://h:8080", "go-kit pay at key:/services/pay/: up [http://h:8080]"},
	{"/kit/pay/_c_0123-0000000001", "h:80", "go-kit pay at /kit/pay: up [h:80]"},
	{"/lock/_c_0123-lock-0000000001", "h:80", ""},
	{"key:/microservices/pay/7", `{"id":"7","name":"pay","version":"v1","metadata":null,"endpoints":["grpc://h:9000?isSecure=false"]}`, "kratos pay at key:/microservices/pay/: up [grpc://h:9000] 0//v1"},
	{"key:/micro/registry/a-pay/1", `{"name":"a/pay","version":"2","endpoints":[{"name":"Pay"}],"nodes":[{"address":"h:1","metadata":{"protocol":"grpc"}}]}`,
		"go-micro a/pay at key:/micro/registry/a-pay/: up [h:1] 0//2 [protocol:grpc]"},
	{"key:kitex/registry-etcd/pay/h:1", `{"network":"tcp","address":"h:1","weight":10,"tags":null}`, "kitex pay at key:kitex/registry-etcd/pay/: up [h:1] 10//"},
	{"key:/skydns/local/pay/x1", `{"host":"h","port":80,"weight":5,"text":""}`, "skydns pay.local at key:/skydns/local/pay/: up [h:80] 5// [name:x1.pay.local]"},
	{"/skydns/local/pay/x1", `{"host":"::1"}`, "skydns pay.local at /skydns/local/pay: up [::1] [name:x1.pay.local]"},
	{"key:/skydns/local/pay/x2", `{"text":"heritage=external-dns"}`, ""},
	{"key:/skydns/arpa/in-addr/10/0/0/5", `{"host":"pay.local"}`, ""},
	{"/services/pay/a", `{"address":"h","port":80,"registrationTimeUTC":1,"Op":0,"Addr":"h:80","Metadata":{"k":"v"},"status":"draining","weight":5,"zone":"z"}`,
		"okapi pay at /services/pay: draining [h:80] 5/z/ [k:v]"},
	{"key:/services/pay/a", `{"address":"h","Addr":"h","status":"new"}`, "okapi pay at key:/services/pay/: down [h]"},
	{"key:/skydns/config", `{"ttl":60}`, ""},
}

func TestLayouts(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range examples {
		if got := strings.Join(describe(find([]Entry{entryAt(c.name, c.value)})), "\n"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
		seen[strings.Split(c.want, " ")[0]] = true
	}
	for _, l := range layouts {
		if !seen[l.name] {
			t.Errorf("the layout %s has no example", l.name)
		}
	}
}

// TestUnreadableEntries: a damaged entry is shown in its service, and hides no other. A folder is no entry.
func TestUnreadableEntries(t *testing.T) {
	got := describe(find([]Entry{
		entryAt("/s/web/b", curatorJSON(`"payload":null`)),
		entryAt("/s/web/a", "{"),
		entryAt("/s/web/c", curatorJSON(`"payload":"`+strings.Repeat("x", valueBytesMax)+`"`)),
		entryAt("/s/other/a", "{"),
		entryAt("/s/api/a", curatorJSON(`"payload":null`)),
		{Name: api.Name{Path: "/s/api/folder"}},
	}))
	want := []string{
		"curator api at /s/api: up [10.0.0.5:8080]",
		"curator web at /s/web: unreadable []", "curator web at /s/web: up [10.0.0.5:8080]", "curator web at /s/web: unreadable []",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// TestDubboCountsAnAddressOnce has a provider that has restarted, serves two protocols, and registers in both ways.
func TestDubboCountsAnAddressOnce(t *testing.T) {
	entries := []Entry{entryAt("/services/pay/10.0.0.5:8080", curatorJSON(`"payload":{"metadata":{"dubbo.metadata.revision":"7"}}`))}
	for i, text := range []string{"dubbo://10.0.0.5:8080/?weight=1", "tri://10.0.0.5:8080/?weight=2", "dubbo://10.0.0.5:8080/?weight=3", "dubbo://10.0.0.6:8080/"} {
		e := entryAt(providers+url.QueryEscape(text), "")
		e.Since = time.Unix(int64(i), 0)
		entries = append(entries, e)
	}
	want := []string{
		"dubbo org.Pay at /dubbo/org.Pay/providers: up [dubbo://10.0.0.5:8080 tri://10.0.0.5:8080] 3//",
		"dubbo org.Pay at /dubbo/org.Pay/providers: up [dubbo://10.0.0.6:8080]",
		"dubbo-application pay at /services/pay: up [10.0.0.5:8080]",
	}
	if diff := cmp.Diff(want, describe(find(entries))); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestInstancesAreBounded(t *testing.T) {
	var endpoints []string
	metadata := map[string]string{}
	for i := range 100 {
		endpoints = append(endpoints, fmt.Sprint("h:", i+1))
		metadata[fmt.Sprint(i)] = "x" + strings.Repeat("é", textBytesMax)
	}
	value, err := json.Marshal(map[string]any{"id": "7", "name": "pay", "endpoints": endpoints, "metadata": metadata})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range find([]Entry{entryAt("/brokers/ids/1", string(value)), entryAt("key:/m/pay/7", string(value))}) {
		if in := s.Instances[0]; len(in.Endpoints) != endpointsMax || s.Layout == api.LayoutKratos && len(in.Tags) != tagsMax {
			t.Errorf("%s has %d endpoints and %d tags, want as many as are allowed", s.Layout, len(in.Endpoints), len(in.Tags))
		}
		checkBounds(t, &s)
	}
}

func checkBounds(t *testing.T, s *api.Service) {
	t.Helper()
	for _, in := range s.Instances {
		texts := append([]string{s.Name, in.Zone, in.Version}, in.Endpoints...)
		for name, value := range in.Tags {
			texts = append(texts, name, value)
		}
		bad := slices.ContainsFunc(texts, func(text string) bool { return len(text) > textBytesMax || !utf8.ValidString(text) })
		if bad || in.Endpoints == nil || len(in.Endpoints) > endpointsMax || len(in.Tags) > tagsMax {
			t.Errorf("the instance %+v of %q is not within the limits", in, s.Name)
		}
	}
}

// FuzzFind: no entry causes a panic, exceeds a limit, or hides the entry of another service.
func FuzzFind(f *testing.F) {
	for _, c := range examples {
		f.Add(c.name, c.value)
	}
	f.Fuzz(func(t *testing.T, name, value string) {
		e, good := entryAt(name, value), entryAt("key:good/1", "h:1")
		found := items{clickHouseHost: value}.find([]Entry{e, good})
		for i := range found {
			checkBounds(t, &found[i])
		}
		if !slices.Contains(describe(found), "go-zero good at key:good/: up [h:1]") {
			t.Errorf("the good entry is missing in %q", describe(found))
		}
	})
}

// DecodeAll calls Decode for each entry.
func (dec *Decoder) DecodeAll(entries []Entry) []*Decoded {
	all := make([]*Decoded, len(entries))
	for i := range entries {
		all[i] = dec.Decode(entries[i])
	}
	return all
}
