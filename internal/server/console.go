package server

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/admin/console"
)

// describeToConsole returns what the console knows before a login. Everybody who reaches the port may read it.
func (m *member) describeToConsole() console.Settings {
	known := m.clusterAdmin().Describe()
	out := console.Settings{Name: m.Config.ConsoleName, Cluster: known.Cluster, Self: known.AnsweredBy, HasLeader: known.Leader != 0}
	for _, one := range known.Members {
		// A browser cannot reach a unix socket.
		if i := slices.IndexFunc(one.ClientURLs, func(u string) bool { return strings.HasPrefix(u, "http") }); i >= 0 {
			out.Members = append(out.Members, console.Member{ID: one.ID, Name: one.Name, URL: strings.TrimRight(one.ClientURLs[i], "/")})
		} else if one.ID == known.AnsweredBy || len(one.ClientURLs) > 0 {
			out.Members = append(out.Members, console.Member{ID: one.ID, Name: one.Name})
		}
	}
	return out
}
