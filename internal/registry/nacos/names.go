package nacos

import (
	"cmp"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
	"github.com/okapi-kv/okapi/internal/registry"
)

const (
	defaultNamespace = "public"
	defaultGroup     = "DEFAULT_GROUP"
	defaultCluster   = "DEFAULT"
	separator        = "@@"
	configRoot       = "/nacos"
)

// serviceName names a service, in the spelling of a client.
type serviceName struct{ Namespace, GroupName, ServiceName string }

func (n serviceName) group() string { return cmp.Or(n.GroupName, defaultGroup) }

// grouped returns the name as the HTTP API and hosts have it.
func (n serviceName) grouped() string { return n.group() + separator + n.ServiceName }

// inCatalog returns the name for all other protocols.
func (n serviceName) inCatalog() string { return n.prefix() + n.ServiceName }

// prefix begins with the namespace, so that one permission can cover it.
func (n serviceName) prefix() string {
	namespace := cmp.Or(n.Namespace, defaultNamespace)
	if namespace == defaultNamespace && n.group() == defaultGroup {
		return ""
	}
	return namespace + separator + n.group() + separator
}

func (n serviceName) query() catalog.Query { return catalog.Named(n.inCatalog(), api.Name{}) }

func (n serviceName) check() error {
	if strings.Contains(n.ServiceName, separator) || strings.Contains(n.GroupName+n.Namespace, "@") {
		return registry.Invalid("%.80q: a serviceName cannot contain @@, and a group or namespace cannot contain @", n.grouped())
	}
	return cmp.Or(registry.CheckName("serviceName", n.ServiceName), registry.CheckName("serviceName with group and namespace", n.inCatalog()))
}

// configName names a configuration, in the spelling of a client. Go's client ignores a notice in another spelling.
type configName struct {
	Tenant string `json:"tenant"`
	Group  string `json:"group"`
	DataID string `json:"dataId"`
}

// ConfigPath returns the znode of a configuration. The error says which name is invalid.
func ConfigPath(namespace, group, dataID string) (string, error) {
	namespace = cmp.Or(namespace, defaultNamespace)
	escape := func(name string) string { return strings.ReplaceAll(strings.ReplaceAll(name, "%", "%25"), "/", "%2F") }
	return configRoot + "/" + escape(namespace) + "/" + escape(group) + "/" + escape(dataID),
		cmp.Or(registry.CheckName("namespace", namespace), registry.CheckName("group", group), registry.CheckName("dataId", dataID))
}

func (n configName) path() (string, error) { return ConfigPath(n.Tenant, n.Group, n.DataID) }
