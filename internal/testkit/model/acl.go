package model

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// The ACLs of the znodes that always exist. They are never changed.
var (
	openACL  = []command.ACL{{Perms: command.PermAll, Scheme: "world", ID: "anyone"}}
	readOnly = []command.ACL{{Perms: command.PermRead, Scheme: "world", ID: "anyone"}}
)

// Allowed returns whether an ACL gives the caller any of these permissions.
func (m *Model) Allowed(c *command.Caller, list []command.ACL, perm command.Permission) bool {
	var ids []command.Identity
	switch c.Protocol {
	case command.Internal:
		return true
	case command.ZooKeeper:
		if m.settings.SkipACL {
			return true
		}
		ids = c.Identities
	default:
		if slices.Contains(m.authData.users[c.User].roles, "root") {
			return true
		}
		if c.User != "" {
			ids = []command.Identity{{Scheme: "etcd", ID: c.User}}
		}
		if m.membership.level >= command.LevelEdits {
			ids = append(ids, c.Identities...)
		}
	}
	for _, id := range ids {
		if id.Scheme == "super" {
			return true
		}
	}
	for _, a := range list {
		if a.Perms&perm != 0 && (a.Scheme == "world" && a.ID == "anyone" || slices.ContainsFunc(ids, func(id command.Identity) bool {
			// org.apache.zookeeper.server.auth.SASLAuthenticationProvider, letAnySaslUserDoX
			anybody := id.Scheme == "anysasl" && a.Scheme == "sasl" && m.membership.level >= command.LevelClickHouse
			return (id.Scheme == a.Scheme || anybody) && matches(a.Scheme, id.ID, a.ID)
		})) {
			return true
		}
	}
	return false
}

// matches returns whether the id in an ACL entry covers an identity of the same scheme.
func matches(scheme, id, expr string) bool {
	if scheme != "ip" {
		// In ZooKeeper, a SASL user with the name super also passes for every other one
		// (SASLAuthenticationProvider.matches). Here only an explicit super user does.
		return id == expr
	}
	want, bits, ok := parseNet(expr)
	if !ok {
		return false
	}
	have, err := netip.ParseAddr(id)
	if err != nil || have.Is4() != want.Is4() {
		return false
	}
	a, _ := want.Prefix(bits)
	b, _ := have.Prefix(bits)
	return a == b
}

// parseNet parses an address with an optional prefix length
// (org.apache.zookeeper.server.auth.IPAuthenticationProvider).
func parseNet(expr string) (addr netip.Addr, bits int, ok bool) {
	text, length, has := strings.Cut(expr, "/")
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return addr, 0, false
	}
	bits = addr.BitLen()
	if has {
		if bits, err = strconv.Atoi(length); err != nil || bits < 0 || bits > addr.BitLen() {
			return addr, 0, false
		}
	}
	return addr, bits, true
}

// fixACL returns the ACL to store for one that a client has sent, or an error code
// (org.apache.zookeeper.server.PrepRequestProcessor, fixupACL). From feature level 4 on, it allows 32 different entries
// with the scheme auth. From level 5 on, it allows 1000 entries in total.
func (m *Model) fixACL(c *command.Caller, list []command.ACL) ([]command.ACL, state.Code) {
	var unique, out []command.ACL
	for _, a := range list {
		if !slices.Contains(unique, a) {
			unique = append(unique, a)
		}
	}
	if len(unique) == 0 {
		return nil, state.InvalidACL
	}
	auths := 0
	for _, a := range unique {
		if a.Scheme == "auth" {
			auths++
		}
		switch {
		case auths > 32 && m.membership.level >= command.LevelCommandBounds:
			return nil, state.InvalidACL
		case a.Scheme == "auth":
			before := len(out)
			for _, id := range c.Identities {
				if id.Scheme == "digest" || id.Scheme == "sasl" || id.Scheme == "x509" {
					out = append(out, command.ACL{Perms: a.Perms, Scheme: id.Scheme, ID: id.ID})
				}
			}
			if c.Protocol == command.Etcd && c.User != "" {
				out = append(out, command.ACL{Perms: a.Perms, Scheme: "etcd", ID: c.User})
			}
			if len(out) == before {
				return nil, state.InvalidACL
			}
		case !validIdentity(a.Scheme, a.ID):
			return nil, state.InvalidACL
		default:
			out = append(out, a)
		}
	}
	if len(out) > 1000 && m.membership.level >= command.LevelDeclarations {
		return nil, state.InvalidACL
	}
	return out, state.OK
}

func validIdentity(scheme, id string) bool {
	switch scheme {
	case "world":
		return id == "anyone"
	case "digest":
		// Java's split drops empty parts at the end. So "a:" has one part and ":b" has two.
		parts := strings.Split(id, ":")
		for len(parts) > 0 && parts[len(parts)-1] == "" {
			parts = parts[:len(parts)-1]
		}
		return len(parts) == 2
	case "ip":
		_, _, ok := parseNet(id)
		return ok
	case "sasl":
		// org.apache.zookeeper.server.auth.KerberosName: service/host@realm, or any text without an @.
		service, realm, has := strings.Cut(id, "@")
		return !has || strings.Count(service, "/") <= 1 && !strings.ContainsAny(realm, "/@")
	case "x509":
		// A distinguished name has parts of the form attribute=value. The details are not modelled.
		for part := range strings.SplitSeq(id, ",") {
			if attribute, _, has := strings.Cut(part, "="); !has || strings.TrimSpace(attribute) == "" {
				return false
			}
		}
		return true
	case "etcd":
		return id != ""
	default:
		return false
	}
}

// VisibleACL returns an ACL as a client sees it. Without the right to change it, the client does not see password
// hashes.
func (m *Model) VisibleACL(c *command.Caller, list []command.ACL) []command.ACL {
	if m.Allowed(c, list, command.PermAdmin) {
		return list
	}
	out := slices.Clone(list)
	for i, a := range out {
		if a.Scheme == "digest" {
			user, _, _ := strings.Cut(a.ID, ":")
			out[i].ID = user + ":x"
		}
	}
	return out
}
