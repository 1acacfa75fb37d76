package dns

import (
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestConsulNames(t *testing.T) {
	tagged := up("10.0.0.1:80")
	tagged.DNSTags, tagged.Weight = []string{"Primary", "v1.2"}, 300
	s, _ := newServer(map[string][]api.Instance{"my-db": {tagged, up("10.0.0.2:80")}, "off": {withStatus(tagged, api.InstanceDown)}})
	want(t, s, "my-db.service.consul.", typeA, "Refused")
	s.options.Datacenter = "dc1"
	for name, records := range map[string]string{
		"my_db.service": "10.0.0.1 10.0.0.2", "primary.my-db.service.dc1": "10.0.0.1", "v1.2.my-db.service": "10.0.0.1", "0a000001.addr.dc1": "10.0.0.1",
		"other.my-db.service": noName, "off.service": noName, "my-db.service.dc2": noName, "0a.addr": noName, "service": noRecords, "dc1": noRecords,
	} {
		want(t, s, name+".consul.", typeA, records)
	}
	want(t, s, "_my-db._primary.service.consul.", typeSRV, "+0a000001.addr.dc1.consul.=10.0.0.1 0a000001.addr.dc1.consul.:80*3")
}
