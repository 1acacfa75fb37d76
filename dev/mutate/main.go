// Command mutate makes small defects at places drawn by chance, and lists those that no test notices.
//
// # Idea
//
// All defects are compiled into one copy of the source, behind switches. A variable of the environment turns on one of
// them. So the tests are compiled once, and not once for each defect. A first run of every test notes which switches it
// passes. A defect then only needs the tests that pass its switch.
package main

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
)

// options are the flags.
type options struct {
	dir, only      string
	seed           uint64
	count, workers int
}

func main() {
	var o options
	flag.StringVar(&o.dir, "dir", filepath.Join(os.TempDir(), "okapi-mutate"),
		"folder for the changed source and the compiled tests; a second run uses them again")
	flag.StringVar(&o.only, "only", "internal/", "beginning of the names of files that get defects")
	flag.Uint64Var(&o.seed, "seed", rand.Uint64N(1e6), "seed for the places")
	flag.IntVar(&o.count, "count", 40, "number of defects")
	flag.IntVar(&o.workers, "workers", runtime.NumCPU(), "number of test processes at a time")
	flag.Parse()
	if err := run(os.Stdout, &o); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, o *options) error {
	s := &suite{dir: o.dir, workers: o.workers, out: out}
	if err := s.prepare(); err != nil {
		return err
	}
	drawn := draw(s.Defects, o)
	fmt.Fprintf(out, "%d defects, seed %d\n", len(drawn), o.seed)
	var noticed atomic.Int64
	runParallel(o.workers, len(drawn), func(i int) {
		if by := s.try(&drawn[i]); by == "" {
			fmt.Fprintf(out, "NOT NOTICED  %s\n", &drawn[i])
		} else {
			noticed.Add(1)
			fmt.Fprintf(out, "noticed      %s\n             by %s\n", &drawn[i], by)
		}
	})
	fmt.Fprintf(out, "%d of %d noticed\n", noticed.Load(), len(drawn))
	return nil
}

// sourceState returns a text that changes with the source.
func sourceState() (string, error) {
	head, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse: %w", err)
	}
	changes, err := exec.Command("git", "diff", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("git diff: %w", err)
	}
	return string(head) + string(changes), nil
}

// copySource copies the files that git knows.
func copySource(to string) error {
	list, err := exec.Command("git", "ls-files", "-z").Output()
	if err != nil {
		return fmt.Errorf("git ls-files: %w", err)
	}
	for name := range strings.SplitSeq(strings.TrimRight(string(list), "\x00"), "\x00") {
		data, err := os.ReadFile(name)
		if os.IsNotExist(err) {
			continue // deleted, and not committed yet
		}
		if err != nil {
			return err
		}
		target := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		mode := os.FileMode(0o644)
		if i, err := os.Stat(name); err == nil {
			mode = i.Mode().Perm()
		}
		if err := os.WriteFile(target, data, mode); err != nil {
			return err
		}
	}
	return nil
}

// draw draws functions first, and then a defect of each. So long functions do not get more than short ones.
func draw(all []defect, o *options) (drawn []defect) {
	var functions []string
	of := map[string][]defect{}
	for _, d := range all {
		if !strings.HasPrefix(d.File, o.only) {
			continue
		}
		name := d.File + " " + d.Function
		if of[name] == nil {
			functions = append(functions, name)
		}
		of[name] = append(of[name], d)
	}
	random := rand.New(rand.NewPCG(o.seed, o.seed))
	random.Shuffle(len(functions), func(i, j int) { functions[i], functions[j] = functions[j], functions[i] })
	for _, name := range functions[:min(o.count, len(functions))] {
		drawn = append(drawn, of[name][random.IntN(len(of[name]))])
	}
	return drawn
}

// runParallel calls do with 0 to n-1, from several goroutines.
func runParallel(workers, n int, do func(i int)) {
	var all sync.WaitGroup
	var next atomic.Int64
	for range workers {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	all.Wait()
}
