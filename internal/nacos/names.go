package nacos

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/admin/catalog"
)

const (
	defaultNamespace = "public"
	defaultGroup     = "DEFAULT_GROUP"
	defaultCluster   = "DEFAULT"
	separator        = "@@"
	// nameBytesMax is how much the catalog keeps of a service name, and Nacos's limit for a dataId.
	nameBytesMax = 256
	configRoot   = "/nacos"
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
		return invalid("%.80q: a serviceName cannot contain @@, and a group or namespace cannot contain @", n.grouped())
	}
	return cmp.Or(checkName("serviceName", n.ServiceName), checkName("serviceName with group and namespace", n.inCatalog()))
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
		cmp.Or(checkName("namespace", namespace), checkName("group", group), checkName("dataId", dataID))
}

func (n configName) path() (string, error) { return ConfigPath(n.Tenant, n.Group, n.DataID) }

func checkName(field, text string) error {
	if text == "" || text == "." || text == ".." || len(text) > nameBytesMax || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return invalid("%s %.80q: want 1 to %d bytes of printable UTF-8, other than . and ..", field, text, nameBytesMax)
	}
	return nil
}
