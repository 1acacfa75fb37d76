package config

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/okapi-kv/okapi/internal/auth"
	"github.com/okapi-kv/okapi/internal/auth/kerberos"
	"github.com/okapi-kv/okapi/internal/support/telemetry"
)

// IsSet reports whether the operator has set a value, by flag, environment or file.
func IsSet(c *Config, flag string) bool { return !c.isDefault(flag) }

// IsZooKeeper reports whether the configuration is the file of a ZooKeeper server, with its list of servers.
func (c *Config) IsZooKeeper() bool { return c.zooKeeper }

// standalonePeerURL marks a standalone server, which opens no port for members.
const standalonePeerURL = "http://127.0.0.1:0"

// IsStandalone reports whether a zoo.cfg makes this a standalone server, which other members cannot reach.
func (c *Config) IsStandalone() bool {
	return c.zooKeeper && slices.Equal(c.ListenPeerURLs, []string{standalonePeerURL})
}

// ZooKeeperClientAddresses returns the client addresses of the servers of a ZooKeeper ensemble, by the numbers of the
// servers. It has those that this server's file names.
func ZooKeeperClientAddresses(c *Config) map[uint64]string { return c.clientAddresses }

// WebURLs returns the URLs of etcd's --listen-client-http-urls. Only these client URLs serve HTTP. If there are none,
// all client URLs do.
func WebURLs(c *Config) []string { return c.webURLs }

// HasConsole reports whether the web console is served. Without --console, it is served only if no other machine
// can reach it.
func HasConsole(c *Config) bool {
	if IsSet(c, "console") {
		return c.Console
	}
	return c.Console || !slices.ContainsFunc(c.ListenClientURLs, isReachable)
}

// ElectionPort returns the second port in the line "server.N" of a ZooKeeper's file, or 0 if there is none. Okapi does
// not use this port. It only shows it to clients.
func ElectionPort(c *Config, number uint64) uint16 { return c.elections[number] }

// Socket returns the path of the unix socket for the commands of the server's own user. It is for a server without a
// port for etcd clients.
func Socket(c *Config) string { return filepath.Join(DataDirOf(c.DataDir), "okapi.sock") }

// Log returns the options of the log, for a Config that was validated.
func (c *Config) Log() telemetry.LogOptions {
	o := telemetry.LogOptions{JSON: c.LogFormat == "json", Outputs: c.LogOutputs}
	o.Level, _ = telemetry.ParseLevel(c.LogLevel)
	if c.LogRotates {
		r, _ := telemetry.ParseRotation(c.LogRotation)
		o.Rotation = &r
	}
	return o
}

// ZooKeeperDigests returns how ZooKeeper clients log in with a password.
func (c *Config) ZooKeeperDigests() auth.Digests {
	return auth.Digests{Algorithm: c.ZooKeeperDigestAlgorithm, Super: c.ZooKeeperSuperDigest}
}

// ZooKeeperJAAS returns where the users for logins by SASL are.
func (c *Config) ZooKeeperJAAS() auth.JAAS {
	return auth.JAAS{Passwords: c.saslUsers, File: c.ZooKeeperJAASFile, Section: c.ZooKeeperJAASSection, Naming: kerberos.Naming{
		ConfFile:     c.ZooKeeperKrb5Conf,
		Rules:        c.ZooKeeperKerberosRules,
		WithoutHost:  c.ZooKeeperKerberosWithoutHost,
		WithoutRealm: c.ZooKeeperKerberosWithoutRealm,
	}}
}

// RequestTimeout is how long a request of an etcd client may wait for consensus. It is the same as in etcd.
func (c *Config) RequestTimeout() time.Duration {
	return 5*time.Second + 2*time.Duration(c.ElectionTimeoutMS)*time.Millisecond
}
