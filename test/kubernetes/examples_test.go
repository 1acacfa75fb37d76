package kubernetes

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

const examplesFolder = "../../internal/admin/kubernetes/testdata"

// TestExamples compares the stored objects that okapi's own tests use with what Kubernetes' types make of their YAML.
func TestExamples(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(examplesFolder, "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var head struct{ APIVersion, Kind string }
		if err := yaml.Unmarshal(text, &head); err != nil {
			t.Fatal(err)
		}
		var object runtime.Object = newObject(t, head.APIVersion, head.Kind)
		if err := yaml.UnmarshalStrict(text, object); err != nil {
			t.Fatal(err)
		}
		value, name := stored(t, object), file[:len(file)-len(".yaml")]+".value"
		if *update {
			if err := os.WriteFile(name, value, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if have, err := os.ReadFile(name); err != nil || !bytes.Equal(have, value) {
			t.Errorf("%s is not what Kubernetes stores (%v): go -C test/kubernetes test . -update", name, err)
		}
	}
}
