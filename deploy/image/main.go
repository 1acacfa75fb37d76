// Command image builds the container image of okapi, only with Go. For each architecture it collects the files of the
// root (root.go), and makes an image of them with the settings in the Dockerfile (settings.go). The same commit and
// version of Go give the same bytes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func main() {
	arches := flag.String("arch", runtime.GOARCH, "The architectures to build for, such as amd64,arm64. The default is that of this machine.")
	out := flag.String("out", "../../dist", "The folder for the results: image (OCI layout), image-ARCH.tar (docker load) and image-roots (for the Dockerfile).")
	flag.Parse()
	if err := build(strings.Split(*arches, ","), *out); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// release has the origin of the image, for its labels.
type release struct {
	version, revision string
	created           time.Time
}

func build(arches []string, out string) error {
	folder := filepath.Join(out, "image")
	former, err := filepath.Glob(filepath.Join(out, "image-*.tar"))
	if err != nil {
		return err
	}
	for _, file := range former { // An image for another architecture would be older than this one.
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	if err := errors.Join(os.RemoveAll(folder), os.MkdirAll(filepath.Join(out, "image-roots"), 0o755)); err != nil {
		return err
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	r, err := releaseOf()
	if err != nil {
		return err
	}
	for _, arch := range arches {
		programs, err := buildPrograms(arch)
		if err != nil {
			return err
		}
		defer os.RemoveAll(programs)
		root := filepath.Join(out, "image-roots", arch+".tar")
		if err := writeRoot(programs, root, r.created); err != nil {
			return fmt.Errorf("write %s: %w", root, err)
		}
		image, err := imageOf(root, arch, r)
		if err != nil {
			return err
		}
		tags := map[name.Tag]v1.Image{}
		for _, version := range []string{r.version, "latest"} {
			tag, err := name.NewTag("okapi:" + version)
			if err != nil {
				return err
			}
			tags[tag] = image
		}
		if err := tarball.MultiWriteToFile(filepath.Join(out, "image-"+arch+".tar"), tags); err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	written, err := layout.Write(folder, empty.Index)
	if err != nil {
		return err
	}
	return written.AppendIndex(index, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": r.version}))
}

// imageOf makes an image of a root and the settings of the Dockerfile.
func imageOf(root, arch string, r release) (v1.Image, error) {
	settings, err := settingsOf("Dockerfile", r)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromFile(root, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: arch, Created: v1.Time{Time: r.created}, Config: settings, RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.created}, CreatedBy: "deploy/image"}})
}

// buildPrograms builds the programs of the image in a folder, which the caller must delete.
func buildPrograms(arch string) (string, error) {
	folder, err := os.MkdirTemp("", "okapi-image-")
	if err != nil {
		return "", err
	}
	for name, source := range map[string]struct{ module, program, profile string }{
		"okapi":   {"../..", "./cmd/okapi", "cmd/okapi/cpu.pgo"},
		"etcdctl": {".", "go.etcd.io/etcd/etcdctl/v3", "off"},
		"sh":      {".", "./shell", "off"},
	} {
		command := exec.Command("go", "build", "-buildvcs=auto", "-trimpath", "-pgo="+source.profile, "-ldflags=-s -w",
			"-o", filepath.Join(folder, name), source.program)
		command.Dir, command.Stdout, command.Stderr = source.module, os.Stdout, os.Stderr
		command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch)
		if err := command.Run(); err != nil {
			return "", errors.Join(fmt.Errorf("build %s for %s: %w", name, arch, err), os.RemoveAll(folder))
		}
	}
	return folder, nil
}

// releaseOf gets the version from the sources, and the commit from git.
func releaseOf() (r release, err error) {
	text, err := output("go", "-C", "../..", "run", "./cmd/okapi", "version")
	if err != nil {
		return r, err
	}
	if _, err := fmt.Sscanf(text, "okapi %s", &r.version); err != nil {
		return r, fmt.Errorf("read the version in %q: %w", text, err)
	}
	if text, err = output("git", "log", "-1", "--format=%H %cI"); err != nil {
		return r, err
	}
	revision, created, _ := strings.Cut(strings.TrimSpace(text), " ")
	r.revision = revision
	r.created, err = time.Parse(time.RFC3339, created)
	r.created = r.created.UTC()
	return r, err
}

// output runs a command of this machine and returns its output. It runs without C, like the builds for the image, so
// that the go command compiles everything only once.
func output(name string, args ...string) (string, error) {
	command := exec.Command(name, args...)
	command.Env, command.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	text, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", command, err)
	}
	return string(text), nil
}
