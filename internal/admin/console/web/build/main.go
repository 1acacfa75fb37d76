// Command build makes the bundle of the console from its sources and the libraries in node_modules. dev/console runs
// it in the folder web, with the output directory as its argument.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	esbuild "github.com/evanw/esbuild/pkg/api"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: build DIRECTORY")
		os.Exit(2)
	}
	if err := build(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "build:", err)
		os.Exit(1)
	}
}

func build(dist string) error {
	result := esbuild.Build(esbuild.BuildOptions{
		EntryPointsAdvanced: []esbuild.EntryPoint{
			{InputPath: "src/main.tsx", OutputPath: "console"}, {InputPath: "src/style/main.css", OutputPath: "console"},
			{InputPath: "src/index.html", OutputPath: "index"}, {InputPath: "src/icon.svg", OutputPath: "icon"},
		},
		Loader: map[string]esbuild.Loader{".html": esbuild.LoaderCopy, ".svg": esbuild.LoaderCopy},
		// These are the first releases with the CSS function light-dark.
		Engines: []esbuild.Engine{
			{Name: esbuild.EngineChrome, Version: "123"},
			{Name: esbuild.EngineFirefox, Version: "120"},
			{Name: esbuild.EngineSafari, Version: "17.5"},
		},
		Bundle: true, Format: esbuild.FormatESModule, Charset: esbuild.CharsetUTF8, LegalComments: esbuild.LegalCommentsNone,
		MinifyWhitespace: true, MinifySyntax: true, MinifyIdentifiers: true,
		Outdir: dist, Write: true, Metafile: true, LogLevel: esbuild.LogLevelWarning,
	})
	if len(result.Errors)+len(result.Warnings) > 0 {
		return errors.New("esbuild has found the problems above")
	}
	return writeLicences(dist, result.Metafile)
}

var libraryFolder = regexp.MustCompile(`node_modules/((?:@[^/]+/)?[^/]+)/`)

// writeLicences writes the licences of the libraries in the bundle. metafile lists the files that esbuild has read.
func writeLicences(dist, metafile string) error {
	var libraries []string
	for _, found := range libraryFolder.FindAllStringSubmatch(metafile, -1) {
		libraries = append(libraries, found[1])
	}
	slices.Sort(libraries)
	var out strings.Builder
	for _, library := range slices.Compact(libraries) {
		text, err := os.ReadFile(filepath.Join("node_modules", library, "LICENSE"))
		if err != nil {
			return fmt.Errorf("read the licence of %s: %w", library, err)
		}
		fmt.Fprintf(&out, "%s, in the web console\n\n%s\n%s\n", library, strings.TrimSpace(string(text)), strings.Repeat("-", 80))
	}
	return os.WriteFile(filepath.Join(dist, "licences.txt"), []byte(out.String()), 0o644)
}
