//go:build linux

package registries

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"github.com/okapi-kv/okapi/test/harness"
)

var eurekaSeed = harness.SeedFlag("seed", "the seed of TestEurekaDifferential")

// TestEurekaDifferential sends one script to okapi and to a real Eureka. It compares status codes, and the media type
// and all fields of each document, with their JSON types. It ignores the order of lists and the texts of errors.
func TestEurekaDifferential(t *testing.T) {
	network, members := harness.NewNetwork(t, tools, 1, "--log-level", "info")
	m, machine := members.Members[0], network.AddMachine()
	harness.Set(m, "--listen-eureka", eurekaAddress(m))
	members.Start()
	// With its caches, Eureka's answers depend on the time.
	awaitEureka(t, harness.StartProcess(t, machine, eurekaCommand(t, "--logging.level.com.netflix=error",
		"--eureka.server.use-read-only-response-cache=false", "--eureka.server.response-cache-auto-expiration-in-seconds=0")))
	c := comparison{
		okapi: newEndpoint(t, machine, eurekaAddress(m)+"/eureka/"), eureka: newEndpoint(t, machine, eurekaAddress(machine)+"/eureka/"),
		instances: map[string]fields{}, setUnknown: map[string]bool{}, counts: map[string]int{},
	}
	requests := script{Rand: rand.New(rand.NewPCG(eurekaSeed(), 0))}
	for range effort.Pick(2000, 6000) {
		c.run(t, requests.next())
	}
	for _, what := range slices.Sorted(maps.Keys(c.counts)) {
		t.Logf("%6d %s", c.counts[what], what)
	}
	t.Logf("to repeat: go test ./registries -run TestEurekaDifferential -seed %d", eurekaSeed())
}

type comparison struct {
	okapi, eureka endpoint
	// instances has Eureka's last answer for each instance, by its path in lower case.
	instances map[string]fields
	// setUnknown has the instances that got the override UNKNOWN. No answer shows it.
	setUnknown map[string]bool
	counts     map[string]int
}

// mismatch is a field that differs in the answer to a step, or in its instance afterwards.
type mismatch struct {
	step
	// field is its path within an instance, or else within the answer.
	field string
	// okapi and eureka are the values without quotes, or absent.
	okapi, eureka string
	// The other fields describe the instance before the step.
	before, overrideBefore string
	wasSetUnknown          bool
}

const absent, statusCode = "(absent)", "HTTP status"

// run compares the answers to a step, and the instance after a write. If the states have diverged, it removes the
// instance from both servers, so that later steps are compared in full.
func (c *comparison) run(t *testing.T, s step) {
	t.Helper()
	answer, diverged := c.compare(t, s, s.message)
	c.counts["request: "+s.kind+" "+answer[statusCode]]++
	if s.method == http.MethodGet {
		return
	}
	if !diverged {
		answer, diverged = c.compare(t, s, message{"GET", s.instance, asJSON, ""})
	}
	// The default lease could end during the test, and the default timestamp is from each server's clock.
	if diverged || s.omitted == "leaseInfo" || s.omitted == "lastDirtyTimestamp" {
		fetch(t, c.okapi, message{method: "DELETE", path: s.instance})
		answer = fetch(t, c.eureka, message{method: "DELETE", path: s.instance})
	}
	key := strings.ToLower(s.instance)
	c.instances[key] = answer
	c.setUnknown[key] = answer["/instance"] != "" && (c.setUnknown[key] || s.kind == "override" && s.status == "UNKNOWN")
}

var instancePrefix = regexp.MustCompile(`^.*/instance(\[[^]]*])?/`)

// compare returns Eureka's answer. It reports each kind of unintended difference once.
func (c *comparison) compare(t *testing.T, s step, request message) (want fields, diverged bool) {
	t.Helper()
	key := strings.ToLower(s.instance)
	got, want, before := fetch(t, c.okapi, request), fetch(t, c.eureka, request), c.instances[key]
	for _, path := range got.differingFrom(want) {
		m := mismatch{
			step: s, field: instancePrefix.ReplaceAllString(path, ""), okapi: got.text(path), eureka: want.text(path),
			before: before.text("/instance/status"), overrideBefore: before.text("/instance/overriddenStatus"), wasSetUnknown: c.setUnknown[key],
		}
		if i := slices.IndexFunc(intendedDifferences, func(d difference) bool { return d.covers(m) }); i >= 0 {
			c.counts["intended: "+intendedDifferences[i].name]++
			diverged = diverged || intendedDifferences[i].diverges
			continue
		}
		kind := fmt.Sprintf("unintended: %s: %s: okapi %.5s, Eureka %.5s", s.kind, m.field, m.okapi, m.eureka)
		if c.counts[kind]++; c.counts[kind] == 1 {
			t.Errorf("%s: got %s, want %s; status %s, override %s, omitted %q; %v",
				path, cmp.Or(got[path], absent), cmp.Or(want[path], absent), m.before, m.overrideBefore, s.omitted, s.message)
		}
		diverged = true
	}
	return want, diverged
}

// fields has the values of an answer by their paths. Texts are quoted. Items of lists have their names in the path.
type fields map[string]string

func fetch(t *testing.T, server endpoint, request message) fields {
	t.Helper()
	r, err := server.send(t.Context(), request)
	must(t, err)
	f := fields{statusCode: strconv.Itoa(r.status)}
	if r.status/100 != 2 || len(r.body) == 0 {
		return f
	}
	var document object
	if f["media type"] = r.header.Get("Content-Type"); r.body[0] == '<' {
		var root element
		must(t, xml.Unmarshal(r.body, &root))
		document = object{root.XMLName.Local: root.value()}
	} else {
		decoder := json.NewDecoder(bytes.NewReader(r.body))
		decoder.UseNumber()
		must(t, decoder.Decode(&document))
	}
	f.add("", document)
	return f
}

func (f fields) add(path string, value any) {
	switch v := value.(type) {
	case object:
		f[path] = "{}"
		for key, child := range v {
			f.add(path+"/"+key, child)
		}
	case []any:
		f[path] = fmt.Sprint(len(v), " items")
		for _, item := range v {
			o, _ := item.(object)
			f.add(fmt.Sprintf("%s[%v]", path, cmp.Or(o["name"], o["instanceId"], o["hostName"])), item)
		}
	case string:
		f[path] = strconv.Quote(v)
	default:
		f[path] = fmt.Sprint(v)
	}
}

func (f fields) text(path string) string { return strings.Trim(cmp.Or(f[path], absent), `"`) }

// differingFrom returns only the status code if that differs.
func (f fields) differingFrom(other fields) []string {
	if f[statusCode] != other[statusCode] {
		return []string{statusCode}
	}
	all := maps.Clone(f)
	maps.Copy(all, other)
	maps.DeleteFunc(all, func(path, _ string) bool { return f[path] == other[path] })
	return slices.Sorted(maps.Keys(all))
}

type element struct {
	XMLName    xml.Name
	Attributes []xml.Attr `xml:",any,attr"`
	Children   []element  `xml:",any"`
	Text       string     `xml:",chardata"`
}

// value is the reverse of encodeXML.
func (e element) value() any {
	o := object{}
	for _, attribute := range e.Attributes {
		o["@"+attribute.Name.Local] = attribute.Value
	}
	for _, child := range e.Children {
		if name := child.XMLName.Local; name == "application" || name == "instance" {
			list, _ := o[name].([]any)
			o[name] = append(list, child.value())
		} else {
			o[name] = child.value()
		}
	}
	if len(o) == 0 {
		return e.Text
	}
	if strings.TrimSpace(e.Text) != "" {
		o["$"] = e.Text
	}
	return o
}
