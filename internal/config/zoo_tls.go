package config

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

// secure finds the keys and certificates for clients and members, as far as they use TLS.
func (r *zooReader) secure() {
	clients := r.flags["listen-zookeeper-secure"] != ""
	r.store(clients, "ssl.keyStore", "zookeeper-ssl-keystore-location", "zookeeper-ssl-keystore-password")
	r.store(clients, "ssl.trustStore", "zookeeper-ssl-truststore-location", "zookeeper-ssl-truststore-password")
	r.versions(clients)
	r.suites(clients)
	name, unification := r.name("sslQuorum"), r.name("portUnification")
	members, either := r.takeAccessSetting("sslQuorum"), r.takeOn("portUnification")
	switch several := r.flags["initial-cluster"] != ""; {
	case !several:
		members = false
	case either && r.given["ssl.quorum.keyStore.location"].value != "":
		listen := split(r.flags["listen-peer-urls"])
		for _, url := range slices.Clone(listen) {
			listen = append(listen, OtherScheme(url))
		}
		r.set("listen-peer-urls", strings.Join(listen, ","), unification)
		members, name = true, unification
	case either && !members:
		r.warn(unification, "servers cannot use TLS with each other: set ssl.quorum.keyStore.location")
	}
	r.store(members, "ssl.quorum.keyStore", "peer-cert-file", "peer-key-password")
	r.store(members, "ssl.quorum.trustStore", "peer-trusted-ca-file", "peer-trusted-ca-password")
	if r.flags["peer-key-file"] = r.flags["peer-cert-file"]; r.flagNames["peer-cert-file"] != "" {
		r.flagNames["peer-key-file"] = r.flagNames["peer-cert-file"]
	}
	r.hostnames()
	if members && r.flags["peer-trusted-ca-file"] == "" {
		r.problem(name, "needs ssl.quorum.trustStore.location, with which servers check each other's certificates")
	}
}

// unify also accepts TLS at the port for clear text, if client.portUnification is on and there is a key. Without it,
// the two kinds of clients need ports of their own.
func (r *zooReader) unify() {
	name, port := r.name("client.portUnification"), r.flags["listen-zookeeper"]
	switch on := r.takeOn("client.portUnification"); {
	case !on && samePort(port, r.flags["listen-zookeeper-secure"]):
		r.problem(r.flagNames["listen-zookeeper-secure"],
			"is also the port for clients without TLS, from %s: give one of the two another port, remove one, or allow both with client.portUnification=true",
			r.flagNames["listen-zookeeper"])
	case !on || port == "":
	case r.given["ssl.keyStore.location"].value == "":
		r.warn(name, "clients cannot use TLS: set ssl.keyStore.location")
	default:
		r.set("listen-zookeeper-secure", strings.Trim(r.flags["listen-zookeeper-secure"]+","+port, ","), name)
	}
}

// secureAdmin finds out whether the AdminServer uses TLS. It uses the key that the servers use among each other, as in
// org.apache.zookeeper.server.admin.JettyAdminServer. It returns false if the AdminServer must use TLS and there is no
// key. Then the AdminServer is off.
func (r *zooReader) secureAdmin() (possible bool) {
	only, either, needs := r.name("admin.forceHttps"), r.name("admin.portUnification"), r.name("admin.needClientAuth")
	forced, unified, need := r.takeAccessSetting("admin.forceHttps"), r.takeOn("admin.portUnification"), r.takeAccessSetting("admin.needClientAuth")
	if !forced && !unified {
		if need {
			r.warn(needs, "the AdminServer is off: callers have certificates only with TLS, so set admin.forceHttps=true too")
		}
		return !need
	}
	stores := maps.Clone(r.given) // The connections between servers need the same settings.
	r.store(true, "ssl.quorum.keyStore", "zookeeper-admin-keystore-location", "zookeeper-admin-keystore-password")
	r.store(true, "ssl.quorum.trustStore", "zookeeper-admin-truststore-location", "zookeeper-admin-truststore-password")
	r.given = stores
	name, mode := only, AdminTLS
	if !forced {
		name, mode = either, AdminEither
	}
	if r.flags["zookeeper-admin-keystore-location"] == "" || need && r.flags["zookeeper-admin-truststore-location"] == "" {
		const wants = "for TLS it needs ssl.quorum.keyStore.location, and ssl.quorum.trustStore.location with admin.needClientAuth"
		if forced {
			r.warn(name, "the AdminServer is off: "+wants)
		} else {
			r.warn(name, "the AdminServer takes clear text only: "+wants)
		}
		return !forced
	}
	r.set("zookeeper-admin-tls", mode, name)
	r.set("zookeeper-admin-client-auth", strconv.FormatBool(need), "")
	return true
}

// hostnames finds out which certificates must be for the host that uses them. As in
// org.apache.zookeeper.common.X509Util, ssl.hostnameVerification=false turns the check of client certificates off too.
func (r *zooReader) hostnames() {
	off := func(key string) bool { return strings.EqualFold(r.take(key), "false") }
	client, any, callers := r.name("ssl.clientHostnameVerification"), r.name("ssl.quorum.hostnameVerification"), r.name("ssl.quorum.clientHostnameVerification")
	if on, anyOff := r.takeAccessSetting("ssl.clientHostnameVerification"), off("ssl.hostnameVerification"); on &&
		!anyOff && r.flags["listen-zookeeper-secure"] != "" {
		r.set("zookeeper-ssl-client-hostname-verification", "true", client)
	}
	switch allOff, callersOff := off("ssl.quorum.hostnameVerification"), off("ssl.quorum.clientHostnameVerification"); {
	case allOff:
		r.set("peer-skip-hostname-verification", "true", any)
	case callersOff:
		r.set("peer-skip-client-san-verification", "true", callers)
	}
}

// samePort reports whether two addresses to listen on can be reached at the same port. Either may be empty.
func samePort(a, b string) bool {
	aHost, aPort, _ := net.SplitHostPort(a)
	bHost, bPort, _ := net.SplitHostPort(b)
	const local = "localhost"
	if aHost == local || bHost == local { // Go listens on its IPv4 address.
		aHost, bHost = strings.Replace(aHost, local, "127.0.0.1", 1), strings.Replace(bHost, local, "127.0.0.1", 1)
	}
	return aPort != "" && aPort == bPort && (aHost == bHost || isEverywhere(aHost) || isEverywhere(bHost))
}

// isEverywhere reports whether a host to listen on stands for all interfaces.
func isEverywhere(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// store finds a key store or trust store and its password. The password may be in a file, as in
// org.apache.zookeeper.common.X509Util. Okapi detects the type of the store by itself.
func (r *zooReader) store(used bool, key, locationFlag, passwordFlag string) {
	name, pathName := r.name(key+".location"), r.name(key+".passwordPath")
	location, password, file := r.take(key+".location"), r.take(key+".password"), r.take(key+".passwordPath")
	r.take(key + ".type")
	if !used {
		return
	}
	if file != "" {
		content, err := r.readFile(file)
		if err != nil {
			r.problem(pathName, "%v: name a file that this user can read", err)
		}
		password, _ = cutLine(string(content))
	}
	r.set(locationFlag, location, name)
	r.flags[passwordFlag] = password
}

// versions sets the TLS versions for clients, as far as okapi supports them.
func (r *zooReader) versions(used bool) {
	name := r.name("ssl.enabledProtocols")
	enabled := listed(r.take("ssl.enabledProtocols"))
	if protocol := r.take("ssl.protocol"); len(enabled) == 0 && protocol != "" {
		enabled = []string{protocol}
	}
	if !used || len(enabled) == 0 {
		return
	}
	older, newer := slices.Contains(enabled, "TLSv1.2"), slices.Contains(enabled, "TLSv1.3")
	switch {
	case older && !newer:
		r.set("tls-max-version", "TLS1.2", name)
	case newer && !older:
		r.set("tls-min-version", "TLS1.3", name)
	case !older && !newer:
		r.warn(name, "%s: okapi supports only TLS 1.2 and 1.3, and clients must use one of these", strings.Join(enabled, ","))
	}
}

// suites sets the cipher suites that okapi supports. Java has more, so lists that were made for it usually have some
// that okapi lacks.
func (r *zooReader) suites(used bool) {
	name := r.name("ssl.ciphersuites")
	wanted := listed(r.take("ssl.ciphersuites"))
	known := slices.DeleteFunc(slices.Clone(wanted), func(suite string) bool { _, known := cipherSuite(suite); return !known })
	switch {
	case !used || len(wanted) == 0:
	case len(known) == 0:
		r.problem(name, "okapi supports none of these: add one, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
	default:
		if len(known) < len(wanted) {
			r.warn(name, "okapi supports only these of them: %s", strings.Join(known, ","))
		}
		if r.flags["tls-min-version"] != "" {
			return // The suites of TLS 1.3 cannot be chosen.
		}
		r.set("cipher-suites", strings.Join(known, ","), name)
		if !slices.ContainsFunc(known, isTLS13) {
			r.set("tls-max-version", "TLS1.2", name)
		}
	}
}
