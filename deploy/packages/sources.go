package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// sources are the sources of one commit, in a new clone. So Go records the commit in the program, and files that are
// not committed are left out.
type sources struct {
	dir string
	// version is the version of the packages: 1.2.3 for the commit with the tag v1.2.3, and
	// 1.2.3+20261224101500.0123456 for a later one.
	version string
	// revision names the commit in links. It is the tag or the hash.
	revision string
	released bool // whether the commit has the tag of its version
	time     time.Time
	programs string
}

func checkOut(root, commit, work string) (*sources, error) {
	hash, err := git(root, "rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		return nil, err
	}
	s := &sources{dir: filepath.Join(work, "sources"), programs: filepath.Join(work, "programs"), revision: hash}
	if err := clone(root, hash, s.dir); err != nil {
		return nil, err
	}
	committed, err := git(s.dir, "show", "--no-patch", "--format=%cI", "HEAD")
	if err != nil {
		return nil, err
	}
	if s.time, err = time.Parse(time.RFC3339, committed); err != nil {
		return nil, err
	}
	s.time = s.time.UTC()
	return s, s.findVersion()
}

// clone makes a clone at a commit.
func clone(root, commit, dir string) error {
	if _, err := git(root, "clone", "--quiet", "--shared", "--no-checkout", root, dir); err != nil {
		return err
	}
	_, err := git(dir, "checkout", "--quiet", "--detach", commit)
	return err
}

// findVersion gets the version from the program itself, so that the package has the same one.
func (s *sources) findVersion() error {
	program, err := s.program(runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return err
	}
	said, err := run(exec.Command(program, "version"))
	if err != nil {
		return err
	}
	first, rest, _ := strings.Cut(said, "\n")
	version, ok := strings.CutPrefix(first, "okapi ")
	if !ok || !strings.HasPrefix(rest, "revision "+s.revision+"\n") {
		return fmt.Errorf("the program of %s says that it is another one:\n%s", s.revision, said)
	}
	s.version = version
	tags, err := git(s.dir, "tag", "--points-at", "HEAD")
	if err != nil {
		return err
	}
	for tag := range strings.FieldsSeq(tags) {
		if tag == "v"+version {
			s.revision, s.released = tag, true
			return nil
		}
	}
	s.version += "+" + s.time.Format("20060102150405") + "." + s.revision[:7]
	return nil
}

// program builds the program for a platform, unless it exists, and returns its name. The result does not depend on this
// machine.
func (s *sources) program(system, arch string) (string, error) {
	name := filepath.Join(s.programs, system+"-"+arch, "okapi")
	if _, err := os.Stat(name); err == nil {
		return name, nil
	}
	profile := "cmd/okapi/cpu.pgo"
	if _, err := os.Stat(filepath.Join(s.dir, profile)); err != nil {
		profile = "auto" // Older commits have default.pgo, or no profile.
	}
	cmd := exec.Command("go", "build", "-buildvcs=true", "-trimpath", "-pgo="+profile, "-ldflags=-s -w", "-o", name, "./cmd/okapi")
	cmd.Dir = s.dir
	// Settings of this machine would change the bytes. An empty GOFLAGS would count as unset.
	cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0", "GOFLAGS=-trimpath", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOFIPS140=off")
	_, err := run(cmd)
	return name, err
}

// git runs git in a folder and returns what it prints.
func git(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	return run(cmd)
}

// run returns the output of a command without the last newline. An error contains what it has printed to standard
// error.
func run(cmd *exec.Cmd) (string, error) {
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, errs.String())
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
