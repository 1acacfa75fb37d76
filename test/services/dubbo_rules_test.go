package services

import (
	"net/url"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A rule takes a provider out of DNS, and its deletion brings the provider back. The provider's entry does not change.
func TestDNSFollowsDubboRules(t *testing.T) {
	t.Parallel()
	m := startCluster(t, 1).Members[0]
	dns, etcd := resolverOf(t, m), dialEtcd(t, m)
	lease, err := etcd.Grant(t.Context(), 3600)
	must(t, err)
	const both, second = "192.0.2.1:1*100 192.0.2.2:1*100 192.0.2.1 192.0.2.2", "192.0.2.2:1*100 192.0.2.2"
	for service, root := range map[string]string{"znodes": "/zk/dubbo/", "keys": "/dubbo/"} {
		for _, provider := range []string{"192.0.2.1:1?application=pay", "192.0.2.2:1", "192.0.2.3:1?weight=0"} {
			_, err = etcd.Put(t.Context(), root+service+"/providers/"+url.QueryEscape("dubbo://"+provider), "", clientv3.WithLease(lease.ID))
			must(t, err)
		}
		awaitDNS(t, dns, service, both)
		for _, rule := range []struct{ name, value string }{
			{service + "/configurators/" + url.QueryEscape("override://192.0.2.1:1?disabled=true"), ""},
			{"config/dubbo/pay.configurators", "configs: [{side: provider, parameters: {weight: 0}}]"},
			{"config/dubbo/" + service + "::.condition-router", "conditions: ['=> host != 192.0.2.1']"},
		} {
			_, err = etcd.Put(t.Context(), root+rule.name, rule.value)
			must(t, err)
			awaitDNS(t, dns, service, second)
			_, err = etcd.Delete(t.Context(), root+rule.name)
			must(t, err)
			awaitDNS(t, dns, service, both)
		}
	}
}
