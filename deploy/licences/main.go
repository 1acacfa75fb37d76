// Command licences prints the licences of everything in programs written in Go. They must be distributed with the
// programs.
//
//	go run ./deploy/licences PROGRAM...
package main

import (
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := write(os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "licences:", err)
		os.Exit(1)
	}
}

// write writes each text once, below the modules that have it.
func write(out io.Writer, programs []string) error {
	modules, err := modulesOf(programs)
	if err != nil {
		return err
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("find Go: %w", err)
	}
	folders := map[string]string{"the standard library of Go": strings.TrimSpace(string(root))}
	for _, module := range modules {
		if folders[module], err = folderOf(module); err != nil {
			return err
		}
	}
	owners := map[string][]string{}
	for module, folder := range folders {
		text, err := textsIn(folder)
		if err != nil {
			return fmt.Errorf("%s: %w", module, err)
		}
		owners[text] = append(owners[text], module)
	}
	texts := make([]string, 0, len(owners))
	for text, modules := range owners {
		slices.Sort(modules)
		texts = append(texts, text)
	}
	slices.SortFunc(texts, func(a, b string) int { return cmp.Compare(owners[a][0], owners[b][0]) })
	for _, text := range texts {
		if _, err := fmt.Fprintf(out, "%s\n\n%s\n%s\n", strings.Join(owners[text], "\n"), text, strings.Repeat("-", 80)); err != nil {
			return err
		}
	}
	return writeConsole(out, programs)
}

// consoleLicences has the licences of the libraries in okapi's web console, which are no modules of Go. The path is
// relative to the checkout.
const consoleLicences = "internal/admin/console/dist/licences.txt"

// writeConsole writes consoleLicences if one of the programs is okapi.
func writeConsole(out io.Writer, programs []string) error {
	if !slices.ContainsFunc(programs, isOkapi) {
		return nil
	}
	text, err := os.ReadFile(consoleLicences)
	if err != nil {
		return fmt.Errorf("%w: run this in the top folder of the checkout", err)
	}
	_, err = out.Write(text)
	return err
}

func isOkapi(program string) bool {
	build, err := buildinfo.ReadFile(program)
	return err == nil && build.Path == "github.com/okapi-kv/okapi/cmd/okapi"
}

// modulesOf lists the modules in the programs as path@version. Modules of this checkout have no version, and okapi's
// own licence.
func modulesOf(programs []string) (all []string, err error) {
	for _, program := range programs {
		build, err := buildinfo.ReadFile(program)
		if err != nil {
			return nil, err
		}
		for _, module := range append(build.Deps, &build.Main) {
			if module.Replace != nil {
				module = module.Replace
			}
			if strings.HasPrefix(module.Path, "github.com/okapi-kv/okapi") || strings.HasPrefix(module.Path, ".") {
				continue
			}
			all = append(all, module.Path+"@"+module.Version)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// folderOf returns the folder with the sources of a module.
func folderOf(module string) (string, error) {
	answer, err := exec.Command("go", "mod", "download", "-json", module).Output()
	var got struct{ Dir, Error string }
	if wrong := json.Unmarshal(answer, &got); wrong != nil || got.Dir == "" {
		return "", fmt.Errorf("find the sources of %s: %s%w", module, got.Error, errors.Join(err, wrong))
	}
	return got.Dir, nil
}

var licence = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)`)

// textsIn returns the texts of all licence files in a folder.
func textsIn(folder string) (string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return "", err
	}
	var texts []string
	for _, entry := range entries {
		if entry.IsDir() || !licence.MatchString(entry.Name()) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return "", err
		}
		texts = append(texts, strings.TrimRight(string(text), "\n"))
	}
	if len(texts) == 0 {
		return "", errors.New("it has no licence")
	}
	return strings.Join(texts, "\n\n"), nil
}
