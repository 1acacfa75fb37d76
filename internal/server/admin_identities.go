package server

import (
	"slices"
	"strings"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/core/command"
)

// impliedIdentities returns the identities that the settings give a ZooKeeper client when it proves another one. It
// implements admin.Options.Implied.
func (m *member) impliedIdentities(id command.Identity) (more []command.Identity) {
	isSuper := false
	switch id.Scheme {
	case "digest":
		isSuper = strings.HasPrefix(m.Config.ZooKeeperDigests().Super, id.ID+":")
	case "x509":
		isSuper = id.ID == m.Config.ZooKeeperSuperSubject
	case "sasl":
		isSuper = slices.Contains(m.Config.ZooKeeperSuperUsers, id.ID)
		if shared := m.Config.ZooKeeperAnySASLUser; shared != "" {
			more = append(more, command.Identity{Scheme: command.SchemeAnySASL, ID: shared})
		}
	}
	if isSuper {
		more = append(more, auth.SuperIdentity())
	}
	return more
}
