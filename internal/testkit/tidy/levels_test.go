package tidy

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// TestFeatureLevelIsComplete names each place that a new feature level needs and that does not have it. CONTRIBUTING
// has the same list, with reasons.
func TestFeatureLevelIsComplete(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile("../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	now, last := fmt.Sprint(command.LevelNewest), fmt.Sprint(command.LevelNewest-1)
	levels := regexp.MustCompile(`\tLevel\w+ uint64 = (\d+)\n`).FindAllStringSubmatch(read("internal/core/command/feature_level.go"), -1)
	if len(levels) == 0 || levels[len(levels)-1][1] != now {
		t.Errorf("LevelNewest is %s, and not the last level of internal/core/command/feature_level.go", now)
	}
	for _, place := range []struct{ file, pattern, why string }{
		{"internal/replica/old_releases_test.go", `level: ` + last + `,`, "a data directory of the level before, which opens unchanged"},
		{"internal/testkit/model/released_test.go", `\t\{` + last + `, "[0-9a-f]{40}"\},\n`, "the state machine of the level before, which gives the same results"},
		{"test/upgrade/upgrade_test.go", `"level ` + last + `": harness\.`, "an upgrade from the level before, under load"},
		{versionsPage, `(?m)^\| [\d.]+ \| ` + now + ` \|`, "the version that brings the level"},
		{"CHANGELOG.md", `level ` + now + `\b`, "what users notice of the level"},
	} {
		if !regexp.MustCompile(place.pattern).MatchString(read(place.file)) {
			t.Errorf("%s has no line for %s (%s)", place.file, place.why, strings.TrimSpace(place.pattern))
		}
	}
}
