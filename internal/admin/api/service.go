package api

import "time"

// Service is a service whose instances have registered themselves in znodes or keys.
type Service struct {
	Name string `json:"name"`
	// Root is the znode or key prefix of its registry, such as a chroot. It is empty for the layout's default root.
	// Services with different roots are different services.
	Root string `json:"root,omitempty"`
	// DNSLabel stands for the name and root in DNS: LABEL.svc.DOMAIN.
	DNSLabel string `json:"dns_label"`
	// Layout is the library or program whose layout the entries have: one of the Layout constants.
	Layout string `json:"layout"`
	// At is the znode, or the prefix of the keys, below which the entries are.
	At        Name       `json:"at"`
	Instances []Instance `json:"instances"`
	// Partial says that the place of the service has more entries that do not expire than one request reads. Instances
	// and other services may be missing. A request for a longer name finds them.
	Partial bool `json:"partial,omitempty"`
}

// The layouts of a Service. LayoutDubbo is Dubbo's registration by interface, and LayoutSkyDNS is also that of CoreDNS.
const (
	LayoutBookKeeper       = "bookkeeper"
	LayoutClickHouse       = "clickhouse"
	LayoutCurator          = "curator"
	LayoutDubbo            = "dubbo"
	LayoutDubboApplication = "dubbo-application"
	LayoutGoKit            = "go-kit"
	LayoutGoMicro          = "go-micro"
	LayoutGoZero           = "go-zero"
	LayoutGRPC             = "grpc"
	LayoutHBase            = "hbase"
	LayoutKafka            = "kafka"
	LayoutKitex            = "kitex"
	LayoutKratos           = "kratos"
	LayoutNerve            = "nerve"
	LayoutOkapi            = "okapi"
	LayoutPatroni          = "patroni"
	LayoutServerSet        = "serverset"
	LayoutSkyDNS           = "skydns"
	LayoutSolr             = "solr"
	LayoutSpringCloud      = "spring-cloud"
)

// Instance is one instance of a Service.
type Instance struct {
	// Name is the znode or key of its entry.
	Name Name `json:"name"`
	// Layout is the layout of its entry. It is empty within a Service, which has it for all instances.
	Layout string `json:"layout,omitempty"`
	// Alias is a second service name under which the instance is found, such as main/primary for Patroni.
	Alias string `json:"alias,omitempty"`
	// Endpoints are its addresses, each a URL, a host and port, or a host. It is empty if the entry has none.
	Endpoints []string `json:"endpoints"`
	// Status is InstanceUp, unless the entry says something else.
	Status  string `json:"status"`
	Weight  int    `json:"weight,omitempty"`
	Zone    string `json:"zone,omitempty"`
	Version string `json:"version,omitempty"`
	// Tags are other things that the entry says, such as the role of a database server.
	Tags map[string]string `json:"tags,omitempty"`
	// DNSTags are the tags that a Consul client has registered.
	DNSTags []string `json:"dns_tags,omitempty"`
	// Since is when the entry was created. It is zero if it is not known.
	Since time.Time `json:"since,omitzero"`
	// Owner is the session or lease of the entry, in hexadecimal. It is empty if the entry does not expire.
	Owner string `json:"owner,omitempty"`
}

// The states of an Instance. InstanceUnreadable is for an entry of a service that cannot be decoded.
const (
	InstanceUp         = "up"
	InstanceStarting   = "starting"
	InstanceDraining   = "draining"
	InstanceDown       = "down"
	InstanceUnreadable = "unreadable"
)

// CodeAmbiguous is the code of the Problem if several roots have a service of the requested name.
const CodeAmbiguous = "ambiguous-service"

// InstanceList has the instances of all services with one name and root, whatever their layouts.
type InstanceList struct {
	Name string `json:"name"`
	// Root is as in Service. OtherRoots are the roots of other services with this name.
	Root       string   `json:"root,omitempty"`
	OtherRoots []string `json:"other_roots,omitempty"`
	// DNSLabel stands for the name in DNS: LABEL.svc.DOMAIN.
	DNSLabel  string     `json:"dns_label"`
	Instances []Instance `json:"instances"`
	// Partial says that entries that do not expire may be missing: see Service.
	Partial bool `json:"partial,omitempty"`
	// Stale says that the member has no contact with a quorum, so the list may be out of date. AgeMS is then the time
	// since its last contact.
	Stale bool  `json:"stale"`
	AgeMS int64 `json:"age_ms,omitempty"`
}

// Registration registers an instance of a service, or changes it. Fields that are missing keep their values.
type Registration struct {
	// TTL is a duration such as 10s. The instance ends if it is not registered again within that time. Without a TTL,
	// the instance must exist, and is not renewed.
	TTL string `json:"ttl,omitempty"`
	// Address is a host, with or without a port. A new instance without one gets the IP address of the caller.
	Address string `json:"address,omitempty"`
	// Port replaces the port, and keeps the host.
	Port   *int    `json:"port,omitempty"`
	Status string  `json:"status,omitempty"`
	Weight *int    `json:"weight,omitempty"`
	Zone   *string `json:"zone,omitempty"`
	// Metadata are added to those of the instance. An empty value removes its key.
	Metadata map[string]string `json:"metadata,omitempty"`
}
