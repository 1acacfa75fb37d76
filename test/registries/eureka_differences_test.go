//go:build linux

package registries

import (
	"slices"
	"strings"
)

// difference is a way in which okapi differs from Eureka on purpose.
type difference struct {
	name string
	// diverges says that the servers may have different instances afterwards.
	diverges bool
	covers   func(mismatch) bool
}

// intendedDifferences is the whole list. Any other difference fails TestEurekaDifferential.
var intendedDifferences = []difference{
	// Each server reads its own clock. Both must have a time.
	{name: "clocks", covers: func(m mismatch) bool {
		isOfServer := strings.HasSuffix(m.field, "Timestamp") && (m.field != "lastDirtyTimestamp" || m.omitted == m.field)
		return isOfServer && len(m.okapi) == len(m.eureka) && m.okapi != m.eureka
	}},
	// okapi's delta has all instances for 3 minutes, and lacks those that came and went between two requests.
	// TestMatrix checks deltas with the real client.
	{name: "instances of a delta", covers: func(m mismatch) bool {
		return m.kind == "delta" && !among(m.field, statusCode, "media type", "/applications/apps__hashcode")
	}},
	// Clients read actionType only in deltas.
	{name: "actionType outside of deltas", covers: func(m mismatch) bool { return m.is("actionType", "ADDED", "MODIFIED") }},
	// okapi's version rises with changes. Eureka's is 1 in the full list, and -1 in a list by VIP.
	{name: "version of a list", covers: func(m mismatch) bool {
		return m.field == "/applications/versions__delta" && !among(m.okapi, absent, "-1", m.eureka)
	}},
	// Eureka's encoders leak the Java class of an empty map. In XML, okapi omits the whole element.
	{name: "class of empty metadata", covers: func(m mismatch) bool {
		return m.is("metadata/@class", absent, "java.util.Collections$EmptyMap") || m.mediaType != asJSON && m.is("metadata", absent, "{}")
	}},
	// Eureka encodes a single instance in XML for its API v1, which has fewer statuses. Its lists have the true one.
	{name: "status of a single instance in XML", covers: func(m mismatch) bool {
		isSingle := strings.HasPrefix(m.path, "instances/") || m.path == m.instance
		return m.kind == "read" && isSingle && m.mediaType != asJSON && (m.is("status", "OUT_OF_SERVICE", "DOWN") || m.is("status", "UNKNOWN", "DOWN"))
	}},
	// okapi checks the value first, and names the valid ones. Eureka looks for the instance, and then throws.
	{name: "invalid override", covers: func(m mismatch) bool {
		return strings.Contains(m.path, "?value=") && among(m.status, "up", "ASLEEP") && (m.is(statusCode, "400", "404") || m.is(statusCode, "400", "500"))
	}},
	// okapi sets serviceUpTimestamp whenever an instance is first UP. Eureka forgets that at the end of an override.
	{name: "up since the end of an override", diverges: true, covers: func(m mismatch) bool {
		return m.kind == "end override" && m.status == "UP" && m.isUpSince()
	}},
	// Eureka accepts lower case only in XML.
	{name: "status in lower case", diverges: true, covers: func(m mismatch) bool {
		return m.kind == "register" && m.status == "up" && m.mediaType == asJSON && (m.field == "status" && m.eureka == "UNKNOWN" || m.isUpSince())
	}},
	// Eureka changes the group to upper case only in JSON.
	{name: "group in lower case", diverges: true, covers: func(m mismatch) bool { return m.mediaType == asXML && m.is("appGroupName", "SHOP", "shop") }},
	// Eureka ignores a client that changes between UP and OUT_OF_SERVICE. In okapi a client can drain itself.
	{name: "a client drains itself", diverges: true, covers: func(m mismatch) bool {
		sent := strings.ToUpper(m.status)
		if m.omitted == "status" {
			sent = "UP"
		}
		isSwitch := among(m.before+">"+sent, "UP>OUT_OF_SERVICE", "OUT_OF_SERVICE>UP") && m.overrideBefore == "UNKNOWN"
		return m.kind == "register" && isSwitch && (m.is("status", sent, m.before) || m.isUpSince())
	}},
	// Eureka drops an override that equals the current status. okapi keeps it for later registrations.
	{name: "override with the current status", diverges: true, covers: func(m mismatch) bool {
		return m.kind == "override" && m.status == m.before && m.is("overriddenStatus", m.status, m.overrideBefore)
	}},
	// In okapi the override UNKNOWN is none. Eureka keeps it unseen, so the client registers again and again in vain.
	{name: "override UNKNOWN", diverges: true, covers: func(m mismatch) bool {
		return m.wasSetUnknown && among(m.kind, "register", "end override") && (among(m.field, "status", "overriddenStatus") || m.isUpSince())
	}},
}

func (m mismatch) is(field, okapi, eureka string) bool {
	return m.field == field && m.okapi == okapi && m.eureka == eureka
}

// isUpSince reports whether only okapi has seen the instance UP.
func (m mismatch) isUpSince() bool {
	return m.field == "leaseInfo/serviceUpTimestamp" && m.okapi != absent && m.eureka == "0"
}

func among(one string, all ...string) bool { return slices.Contains(all, one) }
