// Command install installs the packages of pip and npm that tests use into the user's cache, and prints the directory
// of each set. Tests install what they lack, so this is only for keeping downloads apart from tests:
//
//	go -C test run ./install [NAME]...
//
// Without a name it installs all sets. They are listed in test/harness/packages.go.
package main

import (
	"fmt"
	"os"

	"github.com/okapi-kv/okapi/test/harness"
)

func main() {
	names := os.Args[1:]
	if len(names) == 0 {
		names = harness.PackageSets()
	}
	status := 0
	for _, name := range names {
		dir, err := harness.Packages(name)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			status = 1
			continue
		}
		fmt.Println(dir)
	}
	os.Exit(status)
}
