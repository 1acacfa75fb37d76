package tool

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/api"
)

func TestServices(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	for name, value := range map[string]string{"pay/a": `{"host":"h","port":80}`, "pay/b": "{", "web/a": `{"host":"w"}`} {
		if _, err := okapi(t, endpoint, "put", "key:/skydns/local/"+name, value); err != nil {
			t.Fatal(err)
		}
	}
	out, err := okapi(t, endpoint, "services")
	for _, want := range []string{"pay.local skydns up h:80", "pay.local skydns unreadable key:/skydns/local/pay/b", "web.local skydns up w"} {
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%v\n%s\nwant %q", err, out, want)
		}
	}
	var all []api.Service
	out, err = okapi(t, endpoint, "services", "key:/skydns/local/pay/", "-o", "json")
	if err != nil || json.Unmarshal([]byte(out), &all) != nil || len(all) != 1 || len(all[0].Instances) != 2 {
		t.Errorf("%v\n%s\nwant one service with two instances", err, out)
	}
}
