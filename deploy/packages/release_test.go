package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

const changelog = `# Changelog

## Unreleased

### Features

- Packages ([how](docs/operating/install.md)).

## 0.1.0, 2026-11-28

- The first release.
`

// TestRelease makes a release in a clone. Before that, it checks that everything that is missing is reported, and that
// nothing is changed then.
func TestRelease(t *testing.T) {
	root, err := git(".", "rev-parse", "--show-toplevel")
	if err != nil {
		t.Fatal(err)
	}
	for _, variable := range []string{"GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"} {
		t.Setenv(variable, "tester")
	}
	dir := filepath.Join(t.TempDir(), "okapi")
	if err := clone(root, "HEAD", dir); err != nil {
		t.Fatal(err)
	}
	cut := func(version string) (string, error) {
		out, err := exec.Command(filepath.Join(dir, "dev/release"), version, "-platforms=linux/"+runtime.GOARCH).CombinedOutput()
		return string(out), err
	}
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "CHANGELOG.md"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	do := func(args ...string) string {
		t.Helper()
		out, err := git(dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	refused := func(version, want string) {
		t.Helper()
		before := do("rev-parse", "HEAD") + do("tag") + do("status", "--porcelain")
		if out, err := cut(version); err == nil || !strings.Contains(out, want) {
			t.Errorf("release %s says %q (%v), want %q", version, out, err, want)
		}
		if after := do("rev-parse", "HEAD") + do("tag") + do("status", "--porcelain"); after != before {
			t.Errorf("release %s was refused, and has changed %q to %q", version, before, after)
		}
	}

	refused("9.8.7", "releases are cut on main")
	do("checkout", "--quiet", "-B", "main")
	refused("next", "want a version")
	write(strings.Replace(changelog, "- Packages", "Packages", 1))
	refused("9.8.7", "commit or remove your changes")
	do("commit", "--quiet", "--all", "--message", "no entries")
	refused("9.8.7", "no entries")
	write(changelog)
	do("commit", "--quiet", "--all", "--message", "an entry")
	refused("9.8.7", "needs a row for 9.8.7")
	addVersionRow(t, dir, "9.8.7")
	do("commit", "--quiet", "--all", "--message", "a row")
	refused("9.8.7", "make ci-full")
	if err := os.WriteFile(filepath.Join(dir, ".ci/base"), []byte(do("rev-parse", "HEAD")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	do("commit", "--quiet", "--all", "--message", "a full run")

	do("config", "gpg.program", "false")
	do("config", "tag.gpgSign", "true")
	refused("9.8.7", "nothing is changed")
	do("config", "tag.gpgSign", "false")
	for tag, want := range map[string]string{
		"recipes/v9.8.7":         "recipes/v9.8.7 exists",
		"recipes/v9.8.7/blocked": "nothing is changed", // Git refuses the second tag, after it has made the first.
	} {
		do("tag", tag)
		refused("9.8.7", want)
		do("tag", "--delete", tag)
	}

	out, err := cut("9.8.7")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	refused("9.8.7", "v9.8.7 exists")
	if state := do("status", "--porcelain"); state != "" || do("rev-parse", "v9.8.7^{commit}") != do("rev-parse", "main") {
		t.Errorf("after the release: %q, or its tag is elsewhere", state)
	}
	if do("rev-parse", "recipes/v9.8.7^{commit}") != do("rev-parse", "main") || !strings.Contains(out, "git push origin main v9.8.7 recipes/v9.8.7\n") {
		t.Errorf("the tag of recipes is elsewhere, or would not be pushed:\n%s", out)
	}
	if text := do("show", "HEAD:CHANGELOG.md"); !strings.Contains(text, "\n## 9.8.7, "+time.Now().UTC().Format(time.DateOnly)+"\n") {
		t.Errorf("the changelog has no date:\n%s", text)
	}
	notes, err := os.ReadFile(filepath.Join(dir, "dist/RELEASE_NOTES.md"))
	if want := "### Features\n\n- Packages ([how](https://github.com/okapi-kv/okapi/blob/v9.8.7/docs/operating/install.md)).\n"; err != nil || string(notes) != want {
		t.Errorf("the notes are %q (%v), want %q", notes, err, want)
	}
	if _, err := os.Stat(filepath.Join(dir, "dist", "okapi_9.8.7_"+runtime.GOARCH+".deb")); err != nil {
		t.Error(err)
	}
}

// addVersionRow gives a version the formats of the newest one in the manual's table.
func addVersionRow(t *testing.T, dir, version string) {
	t.Helper()
	name := filepath.Join(dir, "docs/operating/upgrading.md")
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	firstRow := regexp.MustCompile(`<!--block versions-->\n.*\n.*\n\| \S+ (.*\n)`)
	if err := os.WriteFile(name, firstRow.ReplaceAll(page, []byte("${0}| "+version+" ${1}")), 0o644); err != nil {
		t.Fatal(err)
	}
}
