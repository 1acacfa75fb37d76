package server

import "github.com/okapi-kv/okapi/internal/support/telemetry"

// Version is the newest release of these sources. dev/release sets it.
const Version = "0.1.0"

// zooKeeperVersion begins the version that ZooKeeper clients get. okapi's own version follows it.
const zooKeeperVersion = "3.9.4-okapi-"

// Build returns the release and the commit of this program.
func Build() telemetry.Build {
	return telemetry.ReadBuild(Version, nil)
}
