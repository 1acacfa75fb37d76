// Package cgrouptest limits the memory or CPU of the processes of a test. It needs Linux and root.
package cgrouptest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Group is a control group with a limit for the processes in it. If a test is killed, its
// groups stay, unlike everything else that it makes; Try removes them.
type Group struct {
	folder string
	// limit is the file with the limit for memory or processor time.
	limit string
}

const (
	// groupsTop is the folder of all control groups.
	groupsTop   = "/sys/fs/cgroup"
	groupPrefix = "okapi-test-"
)

// NewMemory makes a group with a memory limit, and without swap.
func NewMemory(bytes int64) (*Group, error) {
	g, err := newGroup("memory")
	if err != nil {
		return nil, err
	}
	for _, swap := range []string{"memory.swap.max", "memory.swappiness"} {
		_ = g.write(swap, "0") // Version 2 has the first file, and version 1 the second.
	}
	return g, g.write(g.limit, fmt.Sprint(bytes))
}

// NewSlow makes a group with a tenth of a CPU.
func NewSlow() (*Group, error) {
	g, err := newGroup("cpu")
	if err != nil {
		return nil, err
	}
	part := "10000" // of a period of 100 ms
	if g.limit == "cpu.max" {
		part += " 100000"
	}
	return g, g.write(g.limit, part)
}

// newGroup makes a group that limits "memory" or "cpu", with version 1 or 2 of control groups.
func newGroup(controller string) (*Group, error) {
	top, limit := filepath.Join(groupsTop, controller), map[string]string{"memory": "memory.limit_in_bytes", "cpu": "cpu.cfs_quota_us"}[controller]
	if _, err := os.Stat(filepath.Join(groupsTop, "cgroup.controllers")); err == nil {
		top, limit = groupsTop, controller+".max"
		if err := os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte("+"+controller), 0); err != nil {
			return nil, err
		}
	}
	folder, err := os.MkdirTemp(top, groupPrefix)
	if err != nil {
		return nil, err
	}
	g := &Group{folder: folder, limit: limit}
	if _, err := os.Stat(filepath.Join(g.folder, limit)); err != nil {
		return nil, errors.Join(err, g.Remove())
	}
	return g, nil
}

func (g *Group) write(file, text string) error {
	return os.WriteFile(filepath.Join(g.folder, file), []byte(text), 0)
}

// Take moves a process into the group.
func (g *Group) Take(pid int) error { return g.write("cgroup.procs", fmt.Sprint(pid)) }

// Release moves a process out of the group.
func (g *Group) Release(pid int) error { return (&Group{folder: filepath.Dir(g.folder)}).Take(pid) }

// Wrapper returns a command line that runs its further arguments in the group.
func (g *Group) Wrapper() []string {
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.folder}
}

// Remove removes a group without processes.
func (g *Group) Remove() error { return os.Remove(g.folder) }

// Try returns why groups cannot be made on this machine, or nil. It also removes the groups of tests that
// were killed.
func Try() error {
	for _, pattern := range []string{"/", "/*/"} {
		left, _ := filepath.Glob(groupsTop + pattern + groupPrefix + "*") // The pattern is valid.
		for _, folder := range left {
			_ = os.Remove(folder) // A group that is in use has a process, so it stays.
		}
	}
	for _, controller := range []string{"memory", "cpu"} {
		g, err := newGroup(controller)
		if err != nil {
			return fmt.Errorf("no control groups: %w", err)
		}
		if err := g.Remove(); err != nil {
			return err
		}
	}
	return nil
}
