package console

import "github.com/okapi-kv/okapi/internal/admin/api"

// Settings are what the page knows before anybody has logged in. It reads them again and again, to see whether its
// member still answers.
type Settings struct {
	// Name is the name of the cluster for people. If it is empty, the page shows its own address.
	Name string `json:"name,omitempty"`
	// Cluster is the id of the cluster. The page sends no credentials to a server with another one.
	Cluster api.ID `json:"cluster"`
	// Self is the member that answers. HasLeader says that it knows a leader.
	Self      api.ID `json:"self"`
	HasLeader bool   `json:"has_leader"`
	// Members are those with client URLs, and the one that answers.
	Members []Member `json:"members,omitempty"`
	// Relay says that a Relay answers, and not a member. The page then sends all requests there.
	Relay bool `json:"relay,omitempty"`
	// Foreign is "zookeeper" or "etcd" if the Relay is connected to such a server.
	Foreign string `json:"foreign,omitempty"`
	// Flags select the cluster in the commands that the page shows.
	Flags string `json:"flags,omitempty"`
}

// Member is a member with its first client URL for HTTP or HTTPS. The URL is empty if it has none.
type Member struct {
	ID   api.ID `json:"id"`
	Name string `json:"name"`
	URL  string `json:"url"`
}
