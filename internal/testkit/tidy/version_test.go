package tidy

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	versionConstant = regexp.MustCompile(`(?m)^const Version = "(.*)"$`)
	// versionNamed matches a version of okapi in a file name, in the tag of an image or a module, and in the chart.
	versionNamed = regexp.MustCompile(`(?:[\s/\x60]okapi(?:[-_:]|@v)|\bdist/image:|\bVERSION=|(?m:^(?:version|appVersion): "?))(\d+\.\d+\.\d+)`)
)

// TestVersionNamed: the pages, the chart and the manifests name the version of the program. Others are not built from
// these sources. dev/release changes all of them.
func TestVersionNamed(t *testing.T) {
	root := os.DirFS("../../..")
	source, err := fs.ReadFile(root, "internal/support/version/version.go")
	if err != nil {
		t.Fatal(err)
	}
	version := versionConstant.FindSubmatch(source)
	if version == nil {
		t.Fatal("internal/support/version/version.go has no version")
	}
	named := 0
	for _, folder := range []string{"README.md", "docs", "deploy"} {
		err := fs.WalkDir(root, folder, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || strings.HasSuffix(name, ".go") || strings.HasSuffix(name, ".sum") {
				return err
			}
			text, err := fs.ReadFile(root, name)
			for _, one := range versionNamed.FindAllSubmatch(text, -1) {
				named++
				if string(one[1]) != string(version[1]) {
					t.Errorf("%s says %q, and the program is %s", name, strings.TrimSpace(string(one[0])), version[1])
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
