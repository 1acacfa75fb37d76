package server

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin"
	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

const routesHead = `# HTTP routes

<!-- Made from the request table in internal/admin and internal/server/testdata/routes.txt by "go generate ./internal/server". -->

These are all routes of the [HTTP API](api.md). Roles apply only while authentication is on.
[Requests](operating/requests.md) has their costs and limits, and the other paths of the client port.
`

// TestRoutesPage keeps docs/routes.md equal to the request table. Each route needs a description in testdata/routes.txt.
func TestRoutesPage(t *testing.T) {
	descriptions, err := os.ReadFile("testdata/routes.txt")
	if err != nil {
		t.Fatal(err)
	}
	page, left := routesHead, admin.Requests()
	for _, section := range strings.Split("\n"+string(descriptions), "\n## ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		row, known := left[name]
		if !known {
			t.Errorf("testdata/routes.txt has %s twice, or there is no such route", name)
		}
		delete(left, name)
		page += fmt.Sprintf("\n## `%s`\n\n%s\n**Who may:** %s.\n", strings.Replace(name, " ", " /okapi/v1/", 1), text, row.Who)
	}
	for name := range left {
		t.Errorf("testdata/routes.txt does not describe %s", name)
	}
	goldenfile.Compare(t, "../../docs/routes.md", page, "The page is made from the request table.")
}
