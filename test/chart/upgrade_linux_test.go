package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestUpgradeWithOneDown upgrades a release while one of its three pods is down. Helm refuses that. If it is told to go
// on, Kubernetes stops a second pod, which must serve until the first one is back: clients can always write.
func TestUpgradeWithOneDown(t *testing.T) {
	k := install(t, valuesOfNobody, nil)
	k.waitReady()
	c := k.connect(nil, "")
	c.write()
	c.progress(k)
	last := 1
	if os.Getenv("OKAPI_LONG") != "" {
		last = 3
	}
	for down := range last {
		k.hold(down)
		k.eventually("Kubernetes has noticed it", func() string {
			if ready := k.live().Status.ReadyReplicas; ready != 2 {
				return fmt.Sprint(ready, " pods are ready")
			}
			return ""
		})
		text := fmt.Sprintf("podAnnotations: {round: '%d'}", down)
		if err := k.helmRelease("upgrade", text); err == nil || !strings.Contains(err.Error(), "2 of 3 pods are ready") {
			t.Fatalf("helm upgrade ends with %v", err)
		}
		must(t, k.helmRelease("upgrade", text, "--set=upgradeWithPodsDown=true"))
		if down < 2 { // Kubernetes begins with the last pod.
			k.eventually("okapi-2 goes on", func() string {
				if log := k.log("okapi-2"); !strings.Contains(log, "was told to stop, and goes on until another pod is ready") {
					return log
				}
				return ""
			})
		}
		c.progress(k)
		k.release(down)
		k.waitReady()
		c.progress(k)
	}
	c.waitVoters(k, 3)
	c.end()
}

// TestReplicas: kubectl scale and Helm may both set the number of members. An upgrade that does not name it keeps it.
func TestReplicas(t *testing.T) {
	k := newKubernetes(t, namespace, valuesOfNobody, nil, 0, 1, 2, 3, 4, 5, 6) // The pods need not run for this.
	for _, way := range []string{"--server-side=true", "--server-side=false"} {
		check := func(what string, want int32) {
			t.Helper()
			if have := *k.live().Spec.Replicas; have != want {
				t.Errorf("%s, %s: %d replicas, want %d", way, what, have, want)
			}
		}
		must(t, k.helmRelease("install", valuesOfNobody, way))
		check("install", 3)
		k.setReplicas(5)
		must(t, k.helmRelease("upgrade", "podAnnotations: {a: b}", way))
		check("upgrade after kubectl scale", 5)
		must(t, k.helmRelease("upgrade", "replicas: null", way))
		check("upgrade with null", 5)
		must(t, k.helmRelease("upgrade", "replicas: 5", way))
		must(t, k.helmRelease("upgrade", "replicas: 7", way, "--force-conflicts="+strings.TrimPrefix(way, "--server-side=")))
		check("upgrade with 7", 7)
		must(t, k.helmRelease("upgrade", valuesOfNobody, way))
		check("upgrade without a number", 7)
		if _, err := k.helm(t, "uninstall", "okapi"); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDependency installs a chart that has this one as a dependency, which a condition turns on.
func TestDependency(t *testing.T) {
	k := newKubernetes(t, namespace, valuesOfNobody, nil)
	parent := k.folder("parent")
	must(t, os.Mkdir(filepath.Join(parent, "charts"), 0o755))
	must(t, run("cp", "-rL "+chartFolder+" "+parent+"/charts"))
	must(t, os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte("{apiVersion: v2, name: parent, version: 0.1.0, dependencies: [{name: okapi, version: '>0.0.0', condition: okapi.enabled}]}"), 0o600))
	must(t, os.WriteFile(filepath.Join(parent, "values.yaml"), []byte("{okapi: {enabled: true, replicas: 1}, global: {ofTheParent: 1}}"), 0o600))
	_, err := k.helm(t, "install", "okapi", parent)
	must(t, err)
	k.waitReady()
	if _, err := k.helm(t, "upgrade", "okapi", parent, "--set=okapi.enabled=false"); err != nil {
		t.Fatal(err)
	}
}

// TestNamespaceRestored deletes the namespace of a release, and installs the release again with the same volumes. All
// members must be there, with all data.
func TestNamespaceRestored(t *testing.T) {
	k := newKubernetes(t, "store", valuesOfNobody, nil)
	create := func() {
		must(t, k.call("POST", "/api/v1/namespaces", map[string]any{"metadata": map[string]any{"name": k.namespace}}, nil))
		k.eventually("the namespace has an account", func() string {
			if err := k.call("GET", k.path("serviceaccounts/default"), nil, nil); err != nil {
				return err.Error()
			}
			return ""
		})
		must(t, k.helmRelease("install", valuesOfNobody))
		k.waitReady()
	}
	create()
	c := k.connect(nil, "")
	c.write()
	c.progress(k)
	c.end()
	k.hold(0) // The others must not wait for it.
	must(t, k.call("DELETE", "/api/v1/namespaces/"+k.namespace, nil, nil))
	k.eventually("the namespace is gone", func() string {
		if k.call("GET", "/api/v1/namespaces/"+k.namespace, nil, nil) == nil {
			return "it is there"
		}
		return ""
	})
	k.release(0)
	create()
	c.waitVoters(k, 3)
	c.check()
}
