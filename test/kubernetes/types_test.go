package kubernetes

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

var update = flag.Bool("update", false, "Write the types into internal/admin/kubernetes, and the objects of its tests.")

const typesFile = "../../internal/admin/kubernetes/types.txt"

// TestTypes compares the types that okapi knows with those of Kubernetes.
func TestTypes(t *testing.T) {
	g := generator{seen: map[reflect.Type]bool{}}
	var kinds []string
	for kind, typ := range scheme.Scheme.AllKnownTypes() {
		if meta, has := typ.FieldByName("ObjectMeta"); !has || meta.Type != reflect.TypeFor[metav1.ObjectMeta]() || !strings.HasPrefix(typ.PkgPath(), "k8s.io/api/") {
			continue // It is not stored.
		}
		kinds = append(kinds, fmt.Sprintf("kind %s %s %s\n", kind.GroupVersion(), kind.Kind, nameOf(typ)))
		g.message(typ)
	}
	slices.Sort(kinds)
	slices.Sort(g.messages)
	text := "# The types that Kubernetes stores as protobuf. test/kubernetes writes this file.\n" +
		"# A field has a number, a name, how often it occurs, and a type. types.go explains them.\n" +
		strings.Join(kinds, "") + strings.Join(g.messages, "")
	if *update {
		if err := os.WriteFile(typesFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if have, err := os.ReadFile(typesFile); err != nil || string(have) != text {
		t.Errorf("%s is not what Kubernetes has (%v): go -C test/kubernetes test . -update", typesFile, err)
	}
	for _, problem := range g.problems {
		t.Error(problem)
	}
}

// generator collects the fields of types.
type generator struct {
	seen     map[reflect.Type]bool
	messages []string
	problems []string
}

// special are the types that write JSON in a way of their own, and the names that okapi has for them.
var special = map[string]string{
	"meta/v1.Time": "Time", "meta/v1.MicroTime": "MicroTime", "meta/v1.Duration": "Duration", "meta/v1.FieldsV1": "JSON", "pkg/runtime.RawExtension": "JSON",
	"api/resource.Quantity": "Quantity", "util/intstr.IntOrString": "IntOrString",
}

// nameOf returns the name of a type with the last two parts of its package.
func nameOf(t reflect.Type) string {
	parts := strings.Split(t.PkgPath(), "/")
	return strings.Join(parts[max(0, len(parts)-2):], "/") + "." + t.Name()
}

// message adds a type, and the types of its fields.
func (g *generator) message(t reflect.Type) {
	if g.seen[t] {
		return
	}
	g.seen[t] = true
	type row struct {
		number int
		text   string
	}
	var rows []row
	for i := range t.NumField() {
		f := t.Field(i)
		encoded := strings.Split(f.Tag.Get("protobuf"), ",")
		if len(encoded) < 2 { // such as TypeMeta, which the envelope has
			continue
		}
		number, err := strconv.Atoi(encoded[1])
		if err != nil {
			g.problems = append(g.problems, fmt.Sprintf("%v.%s has the tag %q", t, f.Name, f.Tag))
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		shape, of := byte('-'), f.Type
		switch {
		case name == "" && of.Kind() == reflect.Struct && f.Anonymous:
			name = "-"
		case name == "":
			g.problems = append(g.problems, fmt.Sprintf("%v.%s has no name", t, f.Name))
		}
		switch {
		case of.Kind() == reflect.Pointer:
			shape, of = '?', of.Elem()
		case of.Kind() == reflect.Map:
			shape, of = ':', of.Elem()
		case of.Kind() == reflect.Slice && of.Elem().Kind() != reflect.Uint8 && of.PkgPath() == "":
			shape, of = '*', of.Elem()
		}
		text := fmt.Sprintf(" %d %s %c %s", number, name, shape, g.typeOf(of))
		if strings.Contains(options, "omitzero") || strings.Contains(options, "omitempty") && (of.Kind() != reflect.Struct || shape != '-') {
			text += " omitempty"
		}
		rows = append(rows, row{number, text + "\n"})
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.number, b.number) })
	text := nameOf(t) + "\n"
	for _, r := range rows {
		text += r.text
	}
	g.messages = append(g.messages, text)
}

// typeOf returns the name that okapi has for the type of a field.
func (g *generator) typeOf(t reflect.Type) string {
	name := nameOf(t)
	if special[name] != "" {
		return special[name]
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()) {
		g.problems = append(g.problems, fmt.Sprintf("%v has a form of its own in JSON, which okapi does not know", t))
	}
	switch t.Kind() {
	case reflect.String:
		return "string"
	case reflect.Bool:
		return "bool"
	case reflect.Int32, reflect.Int64:
		return t.Kind().String()
	case reflect.Float64:
		return "double"
	case reflect.Struct:
		g.message(t)
		return name
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "bytes"
		}
		if t.Elem().Kind() == reflect.String {
			return "Strings"
		}
	}
	g.problems = append(g.problems, fmt.Sprintf("%v: okapi knows no such type", t))
	return "?"
}

func readTypes(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile(typesFile)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// newObject returns an empty object of a kind.
func newObject(t testing.TB, version, kind string) runtime.Object {
	t.Helper()
	object, err := scheme.Scheme.New(kindOf(t, version, kind))
	if err != nil {
		t.Fatal(err)
	}
	return object
}

func kindOf(t testing.TB, version, kind string) schema.GroupVersionKind {
	t.Helper()
	group, err := schema.ParseGroupVersion(version)
	if err != nil {
		t.Fatal(err)
	}
	return group.WithKind(kind)
}
