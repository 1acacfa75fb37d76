package telemetry

import (
	"regexp"
	"runtime/debug"
	"strings"
	"time"
)

// Build says from which sources a program was built.
type Build struct {
	// Version is the release, such as 1.2.3. If the program was built from a tag, it is the version of the tag.
	Version string
	// Revision is the commit. It is the tag if Go does not know the commit, and "unknown" if it knows neither.
	Revision string
	// Time is the time of the commit, or the zero time if it is not known.
	Time time.Time
}

// pseudoVersion matches the end of the version that Go gives to a commit without a tag: the time and the beginning of
// the hash.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})$`)

// ReadBuild returns what the go command has recorded in a program. release is the version of the sources, for a commit
// without a tag. If recorded is nil, the record of this program is used.
func ReadBuild(release string, recorded *debug.BuildInfo) Build {
	b := Build{Version: release, Revision: "unknown"}
	if recorded == nil {
		recorded, _ = debug.ReadBuildInfo()
	}
	if recorded == nil {
		return b
	}
	// A time that cannot be parsed becomes the zero time.
	tag, changed := strings.CutSuffix(recorded.Main.Version, "+dirty")
	if commit := pseudoVersion.FindStringSubmatch(tag); commit != nil {
		b.Revision = commit[2]
		b.Time, _ = time.Parse("20060102150405", commit[1])
	} else if strings.HasPrefix(tag, "v") {
		b.Version, b.Revision = tag[1:], tag
	}
	for _, s := range recorded.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time, _ = time.Parse(time.RFC3339, s.Value)
		case "vcs.modified":
			changed = changed || s.Value == "true"
		}
	}
	if changed {
		b.Revision += " with changes"
	}
	return b
}
