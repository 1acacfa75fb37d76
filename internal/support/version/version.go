// Package version has the version of this program.
package version

import "github.com/okapi-kv/okapi/internal/support/telemetry"

// Version names one feature level and one set of formats, which docs/operating/upgrading.md lists. dev/release sets it.
const Version = "0.2.0"

// Build returns the release and the commit of this program.
func Build() telemetry.Build { return telemetry.ReadBuild(Version, nil) }

// Docs is the URL of the manual, for messages. A user may have only the binary.
const Docs = "https://github.com/okapi-kv/okapi/blob/main/docs/"
