//go:build linux

package consul

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

var seed = harness.SeedFlag("seed", "the seed of the first round of TestSameAnswers")

// comparison sends each request to both servers.
type comparison struct {
	t             *testing.T
	consul, okapi *server
	intended      []*difference
	requests      int
	// writes has those since the last reset.
	writes []string
}

// TestSameAnswers allows only the differences in testdata/differences.txt.
func TestSameAnswers(t *testing.T) {
	c := &comparison{t: t, consul: startConsul(t), okapi: startOkapi(t), intended: readDifferences(t)}
	start := []string{`PUT agent/service/register {"Name":"web","Port":80,"Check":{"TTL":"1h","Status":"passing"}}`, "PUT kv/a x", "PUT session/create"}
	for _, line := range readLines(t, "testdata/sequences.txt") {
		c.reset()
		c.run("sequences.txt", slices.Concat(start, strings.Split(line, " ; "), serviceViews, keyViews))
	}
	for round := range effort.Pick[uint64](40, 200) {
		s, origin := script{rand.New(rand.NewPCG(seed()+round, 0))}, fmt.Sprint("-seed ", seed()+round)
		c.reset()
		c.run(origin, s.keys())
		if c.reset(); c.run(origin, s.services()) {
			c.okapi.awaitDNS(round)
			c.run(origin, questions())
		}
	}
	t.Logf("%d requests", c.requests)
	for _, d := range c.intended {
		if !d.isSeen && seed() == 1 { // Other seeds may miss a rare one.
			t.Errorf("this difference is gone, so remove it from the list: %s", d.line)
		}
	}
}

func (c *comparison) reset() {
	c.consul.reset()
	c.okapi.reset()
	c.writes = nil
}

// run stops and returns false as soon as the servers may have different states.
func (c *comparison) run(origin string, requests []string) (isSame bool) {
	for _, request := range requests {
		isWrite := !strings.HasPrefix(request, "GET") && !strings.HasPrefix(request, "DNS")
		subject := request
		if c.requests++; isWrite {
			c.writes = append(c.writes, request)
		} else {
			subject += " after " + c.writes[len(c.writes)-1]
		}
		want, got := c.consul.ask(request), c.okapi.ask(request)
		found := mismatches("", want, got)
		if want["status"] != got["status"] {
			found = mismatches(".status", want["status"], got["status"])
		}
		isSame = true
		for _, m := range found {
			at := slices.IndexFunc(c.intended, func(d *difference) bool { return d.covers(subject, m) })
			if at < 0 {
				c.t.Errorf("%s: %q: %s is %.300s, and %.300s in Consul. The writes were:\n%s",
					origin, subject, m.field, m.okapi, m.consul, strings.Join(c.writes, "\n"))
				isSame = false
				continue
			}
			c.intended[at].isSeen, isSame = true, isSame && !c.intended[at].diverges
		}
		if !isSame {
			return false
		}
	}
	return true
}

// mismatch is a field with two values in JSON. A missing one is "absent".
type mismatch struct{ field, consul, okapi string }

type absent struct{}

func mismatches(path string, consul, okapi any) (all []mismatch) {
	want, _ := consul.(object)
	got, _ := okapi.(object)
	if want == nil || got == nil {
		if reflect.DeepEqual(consul, okapi) {
			return nil
		}
		return []mismatch{{path, format(consul), format(okapi)}}
	}
	both := maps.Clone(want)
	maps.Copy(both, got)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		all = append(all, mismatches(path+"."+name, fieldOf(want, name), fieldOf(got, name))...)
	}
	return all
}

func fieldOf(o object, name string) any {
	if value, has := o[name]; has {
		return value
	}
	return absent{}
}

func format(value any) string {
	text, err := json.Marshal(value)
	if err != nil || value == (absent{}) {
		return "absent"
	}
	return strings.ReplaceAll(string(text), `{"[]":{}}`, "[]")
}

// difference is a line of testdata/differences.txt, which describes the columns.
type difference struct {
	line                          string
	request, field, consul, okapi *regexp.Regexp
	diverges, isSeen              bool
}

func readDifferences(t *testing.T) (all []*difference) {
	for _, line := range readLines(t, "testdata/differences.txt") {
		rest, diverges := strings.CutSuffix(line, " ; diverges")
		columns := strings.Split(rest, " ; ")
		if len(columns) != 4 {
			t.Fatalf("%s: want 4 columns", line)
		}
		all = append(all, &difference{
			line: line, diverges: diverges, request: regexp.MustCompile("^(" + columns[0] + ")"), field: regexp.MustCompile(`\.(` + columns[1] + ")$"),
			consul: regexp.MustCompile("^(" + columns[2] + ")$"), okapi: regexp.MustCompile("^(" + columns[3] + ")$"),
		})
	}
	return all
}

func (d *difference) covers(request string, m mismatch) bool {
	return d.okapi.MatchString(m.okapi) && d.field.MatchString(m.field) && d.consul.MatchString(m.consul) && d.request.MatchString(request)
}

// readLines leaves out comments and empty lines.
func readLines(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	must(t, err)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}
