package chart

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write testdata/values.txt again")

// someValues are settings of each kind. Their output is compared with that of the defaults.
var someValues = []string{
	"replicas: null", "replicas: 0", "replicaCount: 5", "enabled: true", "image: {repository: r, tag: t, pullPolicy: Always, pullSecrets: [s]}", "nameOverride: other", "fullnameOverride: other", "commonLabels: {a: b}",
	"{config: {log-level: debug}, extraEnvVars: [{name: A, value: b}], extraEnvVarsSecret: s}", "etcd: {enabled: false}", "zookeeper: {enabled: false}",
	"service: {type: LoadBalancer, annotations: {a: b}, ports: {etcd: 1, zookeeper: 2}}",
	"service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8], externalTrafficPolicy: Local, nodePorts: {etcd: 30079}, headless: {annotations: {a: b}}}",
	"{etcd: {enabled: false}, service: {ports: {client: 2182}, nodePorts: {client: 30081}}}", "service: {ports: {client: 1}}",
	"tls: {client: {enabled: true, existingSecret: s}}", "tls: {client: {enabled: true, existingSecret: s, requireCertificate: false}}", "tls: {client: {enabled: true, existingSecret: s, plaintext: true}}",
	"tls: {client: {enabled: true}, peer: {enabled: true}, certManager: {issuerRef: {name: i, kind: ClusterIssuer}, duration: 24h, extraDnsNames: [a.example]}}",
	"tls: {peer: {enabled: true, existingSecret: s, step: 1}}", "tls: {peer: {enabled: true, existingSecret: s, step: 2}}", "tls: {peer: {enabled: true, existingSecret: s, step: 3}}",
	"persistence: {enabled: false}", "{replicas: 1, persistence: {existingClaim: c}}", "persistence: {existingClaim: c}", "persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}",
	"persistence: {storageClass: '-', labels: {a: b}, selector: {matchLabels: {c: d}}}",
	"global: {imageRegistry: r.example, imagePullSecrets: [s, {name: t}], defaultStorageClass: c, ofAnotherChart: 1}", "image: {registry: r.example, digest: 'sha256:0', pullSecrets: [{name: s}]}",
	"{extraEnv: [{name: A, value: b}], extraEnvVarsCM: m, extraVolumes: [{name: jaas, secret: {secretName: jaas}}], extraVolumeMounts: [{name: jaas, mountPath: /jaas}]}",
	"{initContainers: [{name: i, image: a}], sidecars: [{name: s, image: b}], lifecycleHooks: {preStop: {exec: {command: [c]}}}, hostAliases: [{ip: 10.0.0.1}], dnsPolicy: Default}",
	"{podSecurityContext: {enabled: false}, containerSecurityContext: {enabled: false}}", "clusterDomain: cluster.local",
	"{autoCompactionRetention: 1h, logLevel: WARN, maxClientCnxns: 0, config: {log-level: debug}}", "serviceAccount: {create: false}", "pdb: {minAvailable: 51%}",
	"{startupProbe: {enabled: false}, customLivenessProbe: {tcpSocket: {port: etcd}}}",
	"persistence: {size: 1Gi, storageClass: c, accessModes: [ReadWriteOncePod], annotations: {a: b}, whenDeleted: Delete, whenScaled: Delete}",
	"{resources: {limits: {cpu: 1}}, podAnnotations: {a: b}, podLabels: {c: d}, nodeSelector: {e: f}, tolerations: [{key: g}], priorityClassName: h, terminationGracePeriodSeconds: 9}",
	"podAntiAffinityPreset: hard", "affinity: {nodeAffinity: {}}", "pdb: {create: false}", "pdb: {maxUnavailable: 2}", "serviceAccount: {create: false, name: other}", "serviceAccount: {annotations: {a: b}}",
	"{topologySpreadConstraints: [{topologyKey: zone, maxSkew: 1}], podSecurityContext: {runAsUser: 5, fsGroup: 6}, containerSecurityContext: {readOnlyRootFilesystem: false}}",
	"{startupProbe: {failureThreshold: 7}, livenessProbe: {periodSeconds: 8}, readinessProbe: {timeoutSeconds: 9}}",
	"networkPolicy: {enabled: false}", "metrics: {serviceMonitor: {enabled: true, interval: 5s, labels: {a: b}}}",
	"backup: {enabled: true}", "backup: {enabled: true, schedule: '@hourly', keep: 2, existingClaim: c, extraEnvVarsSecret: s, resources: {limits: {cpu: 1}}}",
	"backup: {enabled: true, size: 1Gi, storageClass: c}", "{replicas: 5, backup: {enabled: true}, etcd: {enabled: false}}", "{backup: {enabled: true}, tls: {client: {enabled: true, existingSecret: s}}}",
	"automaticBackups: {to: 's3://b/p', every: 10m, keep: 'hourly=2,daily=1', rate: 1MiB, keySecret: k, s3: {endpoint: 'https://s3.example', region: r, existingSecret: s, caSecret: a}}",
	"{automaticBackups: {to: 's3://b', s3: null}, serviceAccount: {annotations: {role: r}}}", "{automaticBackups: {existingClaim: c}, etcd: {enabled: false}}",
	"{automaticBackups: {to: /nfs/okapi}, extraVolumes: [{name: nfs, nfs: {server: s, path: /}}], extraVolumeMounts: [{name: nfs, mountPath: /nfs/}]}",
	"automaticBackups: {keySecret: k, s3: {existingSecret: s}}", "automaticBackups: null",
	"nacos: {enabled: true}", "eureka: {enabled: true}", "{nacos: null, consul: null, eureka: null}",
	"consul: {enabled: true}", "consul: {enabled: true, datacenter: '1', checkNetworks: [10.1.0.0/16, 'fd00::/8']}", "consul: {datacenter: eu}",
	"console: null", "console: {enabled: true, name: prod}", "console: {ingress: {enabled: true}}",
	"console: {ingress: {enabled: true, host: okapi.example, className: c, tlsSecret: s, annotations: {a: b}}}",
}

// TestEveryValue compares the output of the chart with testdata/values.txt, which has the output of the defaults, and
// the lines that each setting changes.
func TestEveryValue(t *testing.T) {
	var out strings.Builder
	plain, err := render(t, valuesOfNobody)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(&out, "%s\n", strings.Join(plain, "\n---\n"))
	for _, text := range someValues {
		changed, err := render(t, text)
		fmt.Fprintf(&out, "\n# %s\n", text)
		if err != nil {
			fmt.Fprintln(&out, err)
			continue
		}
		before, after := linesOf(plain), linesOf(changed)
		for _, line := range without(before, after) {
			fmt.Fprintf(&out, "-%s\n", line)
		}
		for _, line := range without(after, before) {
			fmt.Fprintf(&out, "+%s\n", line)
		}
	}
	_, version, _ := strings.Cut(plain[0], "helm.sh/chart: okapi-")
	version, _, _ = strings.Cut(version, "\n")
	text := regexp.MustCompile("checksum/pod: .*").ReplaceAllString(strings.ReplaceAll(out.String(), version, "VERSION"), "checksum/pod: OF-THE-VERSION")
	const file = "testdata/values.txt"
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if text != string(want) {
		have, had := strings.Split(text, "\n"), strings.Split(string(want), "\n")
		t.Errorf("The chart makes something else than %s has. If that is meant, run go test -run TestEveryValue -update in test/chart.\nnew:\n%s\nmissing:\n%s",
			file, strings.Join(without(have, had), "\n"), strings.Join(without(had, have), "\n"))
	}
}

// linesOf returns the lines of documents, each after the kind of its object.
func linesOf(documents []string) (all []string) {
	for _, document := range documents {
		_, kind, _ := strings.Cut(document, "\nkind: ")
		kind, _, _ = strings.Cut(kind, "\n")
		for line := range strings.Lines(document) {
			if strings.TrimSpace(line) != "" {
				all = append(all, kind+": "+strings.TrimRight(line, "\n"))
			}
		}
	}
	return all
}

// without returns the lines that others does not have as often.
func without(lines, others []string) (left []string) {
	others = slices.Clone(others)
	for _, line := range lines {
		if i := slices.Index(others, line); i >= 0 {
			others = slices.Delete(others, i, i+1)
		} else {
			left = append(left, line)
		}
	}
	return left
}
