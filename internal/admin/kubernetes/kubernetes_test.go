package kubernetes

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// example returns an object as Kubernetes stores it, and as YAML. test/kubernetes makes them with Kubernetes' own
// types.
func example(t *testing.T, name string) (value []byte, text string) {
	t.Helper()
	value, err := os.ReadFile(filepath.Join("testdata", name+".value"))
	if err != nil {
		t.Fatal(err)
	}
	yaml, err := os.ReadFile(filepath.Join("testdata", name+".yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return value, string(yaml)
}

func decode(t *testing.T, value []byte) *Object {
	t.Helper()
	o, what := Decode(value)
	if o == nil {
		t.Fatalf("%.40q is %q, want an object", value, what)
	}
	return o
}

// TestObjectsAreShownAsYAML: the YAML is what kubectl prints.
func TestObjectsAreShownAsYAML(t *testing.T) {
	for _, name := range []string{"pod", "secret", "lease"} {
		value, want := example(t, name)
		if got := decode(t, value).YAML(); got != want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, want)
		}
	}
}

// TestEditKeepsTheRest: an edit changes what the user has changed, and keeps all other bytes.
func TestEditKeepsTheRest(t *testing.T) {
	value, text := example(t, "pod")
	o := decode(t, value)
	if err := o.CheckEdit(); err != nil {
		t.Fatal(err)
	}
	got, err := o.Encode(strings.Replace(text, "nginx:1.29", "nginx:1.30", 1))
	if want := bytes.Replace(value, []byte("nginx:1.29"), []byte("nginx:1.30"), 1); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v\n got %q\nwant %q", err, got, want)
	}
}

// TestEditWithMistakes: what Kubernetes could not read is refused, with the place of the mistake.
func TestEditWithMistakes(t *testing.T) {
	value, text := example(t, "pod")
	o := decode(t, value)
	for _, one := range []struct{ from, to, want string }{
		{"image: nginx:1.29", "imag: nginx:1.29", "spec: containers: 0: there is no field imag"},
		{"cpu: 500m", "cpu: half", "spec: containers: 0: resources: limits: cpu: want a quantity, such as 500m, 2 or 1Gi"},
		{"terminationGracePeriodSeconds: 30", "terminationGracePeriodSeconds: long", "spec: terminationGracePeriodSeconds: want a number"},
		{"periodSeconds: 10", "periodSeconds: 3000000000", "spec: containers: 0: livenessProbe: periodSeconds: want a whole number of 32 bits"},
		{"port: http", "port: true", "spec: containers: 0: livenessProbe: httpGet: port: want a number or a text"},
		{"app: web", "app: 1", "metadata: labels: app: want a text: put it in quotes"},
		{`creationTimestamp: "2026-12-22T17:30:12Z"`, "creationTimestamp: noon", "metadata: creationTimestamp: want a time, such as 2026-12-24T18:00:00Z"},
		{"kind: Pod", "kind: Node", "apiVersion and kind must stay v1 and Pod"},
		{"phase: Running", "phase: Running\n  phase: Failed", "read YAML: "},
		{"  phase: Running", "- phase", "status: want fields with names"},
		{text, "web", "want an object with apiVersion and kind"},
	} {
		if !strings.Contains(text, one.from) {
			t.Fatalf("the example has no %q", one.from)
		}
		if _, err := o.Encode(strings.Replace(text, one.from, one.to, 1)); err == nil || !strings.HasPrefix(err.Error(), one.want) {
			t.Errorf("%s: %v, want %s", one.to, err, one.want)
		}
	}
}

// TestNewerObject: fields of a newer Kubernetes are counted, and the object cannot be edited.
func TestNewerObject(t *testing.T) {
	value, text := example(t, "lease")
	envelope, err := split(bytes.TrimPrefix(value, []byte(ProtobufPrefix)))
	if err != nil {
		t.Fatal(err)
	}
	inner := appendNumber(bytes.Clone(lastOf(envelope[2]).bytes), 99, 1)
	value = appendBytes(appendBytes([]byte(ProtobufPrefix), 1, lastOf(envelope[1]).bytes), 2, inner)
	o := decode(t, value)
	if got, want := o.YAML(), "# Left out: 1 field that is newer than this okapi.\n"+text; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if err := o.CheckEdit(); err == nil || !strings.Contains(err.Error(), "a newer Kubernetes has written it") {
		t.Errorf("it can be edited: %v", err)
	}
}

// TestOtherValues: a value that cannot be decoded is described, and one of somebody else is not taken for an object.
func TestOtherValues(t *testing.T) {
	pod, _ := example(t, "pod")
	for value, want := range map[string]string{
		"k8s:enc:aescbc:v1:key1:\x00\xff": `encrypted by Kubernetes (aescbc v1, key "key1"), and only its API server can read it`,
		"k8s:enc:":                        "encrypted by Kubernetes",
		"k8s\x00\x0a\x0a\x0a\x02v9\x12\x04Disk\x12\x00": `an object of Kubernetes of a type that okapi does not know ("Disk" of "v9")`,
		string(pod[:len(pod)/2]):                        "a damaged object of Kubernetes",
		"":                                              "",
		"k8s":                                           "",
		"{}":                                            "",
		"{":                                             "",
		`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a manifest"}}`: "",
	} {
		if o, what := Decode([]byte(value)); o != nil || what != want {
			t.Errorf("%.40q is %v, %q, want %q", value, o, what, want)
		}
	}
}

// TestCustomResource: objects that are stored as JSON are shown as YAML too.
func TestCustomResource(t *testing.T) {
	o := decode(t, []byte(`{"apiVersion":"acme.io/v1","kind":"Disk","metadata":{"name":"a","uid":"1"},"spec":{"bytes":12345678901234567}}`+"\n"))
	want := "apiVersion: acme.io/v1\nkind: Disk\nmetadata:\n  name: a\n  uid: \"1\"\nspec:\n  bytes: 12345678901234567\n"
	if got := o.YAML(); got != want || !o.IsJSON() {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestSecretsAreHidden: the data of a secret are hidden, also in the copy that kubectl apply makes, and one sees
// whether they differ.
func TestSecretsAreHidden(t *testing.T) {
	value, _ := example(t, "secret")
	was, is := decode(t, value), decode(t, bytes.Replace(value, []byte("hunter2"), []byte("hunter3"), 1))
	Hide(nil, is, "ask")
	if text := is.YAML(); strings.Contains(text, "aHVudGVy") || !strings.Contains(text, "password: hidden, 7 bytes (ask)") || !strings.Contains(text, "team: web") {
		t.Errorf("alone:\n%s", text)
	}
	is = decode(t, bytes.Replace(value, []byte("hunter2"), []byte("hunter3"), 1))
	Hide(was, is, "ask")
	if a, b := was.YAML(), is.YAML(); !strings.Contains(a, "password: hidden, 7 bytes before (ask)") || !strings.Contains(b, "password: hidden, 7 bytes after (ask)") {
		t.Errorf("both:\n%s\n%s", a, b)
	}
}
