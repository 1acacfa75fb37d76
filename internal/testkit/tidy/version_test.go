package tidy

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/testkit/pagetest"
)

// versionsPage has the table of versions, with their feature levels and formats.
const versionsPage = "docs/operating/upgrading.md"

var (
	// versionNamed matches a version of okapi in a file name, in the tag of an image or a module, and in the chart.
	versionNamed = regexp.MustCompile(`(?:[\s/\x60]okapi(?:[-_:]|@v)|\bdist/image:|\bVERSION=|(?m:^(?:version|appVersion): "?))(\d+\.\d+\.\d+)`)
)

// TestVersionNamed: the pages, the chart and the manifests name the version of the program. Others are not built from
// these sources. dev/release changes all of them.
func TestVersionNamed(t *testing.T) {
	root := os.DirFS("../../..")
	named := 0
	for _, folder := range []string{"README.md", "docs", "deploy"} {
		err := fs.WalkDir(root, folder, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasSuffix(name, ".go") || strings.HasSuffix(name, ".sum") {
				return err
			}
			text, err := fs.ReadFile(root, name)
			for _, one := range versionNamed.FindAllSubmatch(text, -1) {
				named++
				if string(one[1]) != version.Version {
					t.Errorf("%s says %q, and the program is %s", name, strings.TrimSpace(string(one[0])), version.Version)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if named == 0 {
		t.Error("no version is found")
	}
}

// TestVersionNamesFormats: a version has one row in the manual's table, with the feature level and the formats of the
// code. Once the version is tagged its row is fixed, so another level or format needs another version.
func TestVersionNamesFormats(t *testing.T) {
	release, _, _ := strings.Cut(version.Version, "-")
	heading, row := "| version | feature level |", fmt.Sprintf("| %s | %d |", release, command.LevelNewest)
	code := codeValues{constants: findConstants(project(t))}
	for _, column := range []struct{ heading, constant string }{
		{"snapshot format", "state.newestFormat"},
		{"peer protocol", "transport.versionNewest"},
		{"snapshot header", "snapshot.Format"},
		{"command encoding", "command.Version"},
		{"Raft log", "wal.formatVersion"},
		{"data directory", "cluster.FormatNewest"},
	} {
		value, err := code.evaluate(column.constant)
		if err != nil {
			t.Fatal(err)
		}
		heading += " " + column.heading + " |"
		row += " " + value.String() + " |"
	}
	table := pagetest.Named(t, "../../../"+versionsPage, "versions")
	if !strings.HasPrefix(table, heading+"\n") || !strings.Contains(table, "\n"+row+"\n") || strings.Count(table, "\n| "+release+" ") != 1 {
		t.Errorf("%s has\n%swant one row for %s, or a new version if that is released:\n%s\n%s", versionsPage, table, release, heading, row)
	}
	// Git fails if the version has no tag yet, or if the sources are not a clone.
	tagged, err := exec.Command("git", "show", "v"+release+":"+versionsPage).Output()
	if err == nil && !strings.Contains(string(tagged), "\n"+row+"\n") {
		t.Errorf("v%s was released with other formats than %s: raise the version, and add a row to %s", release, row, versionsPage)
	}
}
