package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// errUnavailable means that this machine lacks something, and that CI cannot install it there.
var errUnavailable = errors.New("not on this machine")

// downloadTries is how often an installation or a download is tried. Tests are never tried again.
const downloadTries = 3

// need is something that steps need on the machine. Its commands are for bash, and run in the root of the repository.
type need struct {
	name string
	// packages has Debian packages, each with a command that succeeds if it is not necessary to install it.
	packages map[string]string
	// possible is a command that fails if the machine cannot have this need at all. It runs before the installation.
	possible string
	// download gets files from a registry. It runs beside the first steps.
	download string
	// build writes programs to the directory $PROGRAMS. It runs before the first step with this need.
	build string
	// variables are for the steps. $PROGRAMS is replaced in them.
	variables []string
}

// machine meets the needs of steps.
type machine struct {
	root, programs string
	out            io.Writer
	// installed is closed when install has ended. Until then, install owns the fields below.
	installed chan struct{}
	// unmet has the error of each need that cannot be met, by its name.
	unmet map[string]error
	built map[string]bool
	times []timed
}

func newMachine(root string, out io.Writer) (*machine, error) {
	programs, err := os.MkdirTemp("", "okapi-ci-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for programs: %w", err)
	}
	// Some tests run the programs as another user.
	err = os.Chmod(programs, 0o755)
	return &machine{
		root: root, programs: programs, out: out, installed: make(chan struct{}),
		unmet: make(map[string]error), built: make(map[string]bool),
	}, err
}

func (m *machine) close() { _ = os.RemoveAll(m.programs) }

// install installs the packages that the steps need, and downloads their files.
func (m *machine) install(ctx context.Context, all []step) {
	defer close(m.installed)
	var needs []need
	var packages []string
	for _, n := range needsOf(all) {
		if err := m.shell(ctx, n.possible); err != nil {
			m.unmet[n.name] = fmt.Errorf("it needs %s: %w: %w", n.name, errUnavailable, err)
			continue
		}
		needs, packages = append(needs, n), append(packages, m.missing(ctx, n)...)
	}
	slices.Sort(packages)
	cause := m.installPackages(ctx, slices.Compact(packages))
	for _, n := range needs {
		if missing := m.missing(ctx, n); len(missing) > 0 {
			m.unmet[n.name] = fmt.Errorf("it needs %s: %w", strings.Join(missing, " "), cause)
		} else if n.download != "" {
			m.unmet[n.name] = m.prepare(ctx, "download "+n.name, n.download, downloadTries)
		}
	}
}

// needsOf returns each need of the steps once.
func needsOf(all []step) (needs []need) {
	for _, s := range all {
		for _, n := range s.needs {
			if !slices.ContainsFunc(needs, func(known need) bool { return known.name == n.name }) {
				needs = append(needs, n)
			}
		}
	}
	return needs
}

// missing returns the packages of a need that are not there.
func (m *machine) missing(ctx context.Context, n need) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.packages)), func(name string) bool {
		return m.shell(ctx, n.packages[name]) == nil
	})
}

// installPackages installs Debian packages. It returns the cause for those that are still missing afterwards.
func (m *machine) installPackages(ctx context.Context, packages []string) (cause error) {
	if _, err := exec.LookPath("apt-get"); err != nil || os.Geteuid() != 0 {
		return fmt.Errorf("%w, and only root on Debian can install it", errUnavailable)
	}
	if len(packages) > 0 {
		list := strings.Join(packages, " ")
		const install = "apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "
		if err := m.prepare(ctx, "install "+list, install+list, downloadTries); err != nil {
			return err
		}
	}
	return errors.New("it is still missing after apt-get install")
}

// provide waits until the needs are met, and returns their variables. Only one goroutine may pass needs.
func (m *machine) provide(ctx context.Context, needs []need) (variables []string, err error) {
	for _, n := range needs { // Nothing is built for a step that cannot run.
		<-m.installed
		if err := m.unmet[n.name]; err != nil {
			return nil, err
		}
	}
	for _, n := range needs {
		if n.build != "" && !m.built[n.name] {
			if err := m.prepare(ctx, "build "+n.name, n.build, 1); err != nil {
				m.unmet[n.name] = err
				return nil, err
			}
			m.built[n.name] = true
		}
		for _, v := range n.variables {
			variables = append(variables, strings.ReplaceAll(v, "$PROGRAMS", m.programs))
		}
	}
	return variables, nil
}

// prepare runs a command until it succeeds, at most tries times, and records how long that took.
func (m *machine) prepare(ctx context.Context, what, command string, tries int) (err error) {
	const timeout = 30 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	fmt.Fprintln(m.out, "==>", what)
	start := time.Now()
	defer func() { m.times = append(m.times, timed{what, time.Since(start).Seconds()}) }()
	for range tries {
		if err = m.shell(ctx, command); err == nil {
			return nil
		}
		fmt.Fprintf(m.out, "%s has failed: %v\n", what, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// shell runs a command. Its error has the end of what the command has printed.
func (m *machine) shell(ctx context.Context, command string) error {
	const tailBytes = 2000
	var out strings.Builder
	if err := runCommand(ctx, m.root, []string{"PROGRAMS=" + m.programs}, &out, "bash", "-euc", command); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(out.String()[max(0, out.Len()-tailBytes):]))
	}
	return nil
}
