package kubernetes

import (
	"bytes"
	"math/rand"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/admin/kubernetes"
	"github.com/okapi-kv/okapi/internal/testkit/effort"
	"k8s.io/apimachinery/pkg/api/apitesting/fuzzer"
	metafuzzer "k8s.io/apimachinery/pkg/apis/meta/fuzzer"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/yaml"
)

// stored returns an object as the API server stores it.
func stored(t testing.TB, object runtime.Object) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(object, &out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// TestObjects makes objects of all kinds that Kubernetes stores, empty ones and random ones. okapi must show the YAML
// that Kubernetes' own types make of them, and write them back byte for byte.
func TestObjects(t *testing.T) {
	const each = 8
	seed := int64(effort.Seed())
	fill := fuzzer.FuzzerFor(metafuzzer.Funcs, rand.NewSource(seed), scheme.Codecs)
	for line := range strings.Lines(readTypes(t)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] != "kind" {
			continue
		}
		for i := range each {
			object := newObject(t, words[1], words[2])
			if i > 0 {
				fill.Fill(object)
			}
			object.GetObjectKind().SetGroupVersionKind(kindOf(t, words[1], words[2]))
			value := stored(t, object)
			read, _, err := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Decode(value, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			want, err := yaml.Marshal(read)
			if err != nil {
				t.Fatal(err)
			}
			o, what := kubernetes.Decode(value)
			if o == nil {
				t.Fatalf("seed %d: %s %s is %s", seed, words[1], words[2], what)
			}
			if got := o.YAML(); got != string(want) {
				t.Fatalf("seed %d: %s %s\n%s", seed, words[1], words[2], firstDifference(got, string(want)))
			}
			// What an apply of this YAML would store has no empty values that YAML leaves out.
			applied := newObject(t, words[1], words[2])
			if err := yaml.Unmarshal(want, applied); err != nil {
				t.Fatal(err)
			}
			value = stored(t, applied)
			if got, err := o.Encode(string(want)); err != nil || !bytes.Equal(got, value) {
				t.Fatalf("seed %d: %s %s: %v\n%s\n got %q\nwant %q", seed, words[1], words[2], err, want, got, value)
			}
			if o, _ = kubernetes.Decode(value); o.CheckEdit() != nil {
				t.Fatalf("seed %d: %s %s: %v\n%s", seed, words[1], words[2], o.CheckEdit(), want)
			}
		}
	}
}

// firstDifference returns the first lines that differ.
func firstDifference(got, want string) string {
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(g), len(w)) {
		if g[i] != w[i] {
			return "got  " + g[i] + "\nwant " + w[i]
		}
	}
	return "one is longer"
}
