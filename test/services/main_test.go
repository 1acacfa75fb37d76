// Package services tests the registry without a client library: over HTTP and DNS, and beside the registries of other
// programs.
package services

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/waittest"
	"github.com/okapi-kv/okapi/test/harness"
)

// tools holds the server; TestMain sets it once.
var tools harness.Tools

func TestMain(m *testing.M) {
	os.Exit(harness.Run(m, func(dir string, _ *harness.SharedServers) (err error) {
		tools, err = harness.PrepareServer(dir)
		return err
	}))
}

const domain = ".svc.okapi.internal."

// startCluster starts members with DNS. They choose its port, because the harness keeps its own ports open for UDP.
func startCluster(t *testing.T, members int) *harness.Cluster {
	t.Helper()
	c := harness.NewCluster(t, tools, members, "--listen-dns", "127.0.0.1:0", "--log-level", "info")
	c.Start()
	// Only from then on, the history says who has removed an instance.
	waittest.Until(t, "the feature level is raised", func() bool {
		return slices.ContainsFunc(c.Members, func(m *harness.Member) bool { return m.Logged("feature level raised") != "" })
	})
	return c
}

func serviceURL(m *harness.Member, path string) string {
	return "http://" + m.Client + "/okapi/v1/services/" + path
}

// client keeps enough connections for TestManyInstances.
var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// call sends a request below /okapi/v1/services/. The problem is empty for the status 200.
func call(t testing.TB, m *harness.Member, method, path string) (body []byte, problem string) {
	request, err := http.NewRequestWithContext(t.Context(), method, serviceURL(m, path), nil)
	if err != nil {
		return nil, err.Error()
	}
	answer, err := client.Do(request)
	if err != nil {
		return nil, err.Error()
	}
	defer answer.Body.Close()
	if body, err = io.ReadAll(answer.Body); err != nil || answer.StatusCode != http.StatusOK {
		return nil, fmt.Sprintf("%s: %s (%v)", answer.Status, body, err)
	}
	return body, ""
}

// send repeats a request until it succeeds. A busy machine may cause an election.
func send(t *testing.T, m *harness.Member, method, path string) {
	t.Helper()
	waittest.Eventually(t, method+" "+path, func() string {
		_, problem := call(t, m, method, path)
		return problem
	})
}

// resolverOf returns Go's resolver. It asks only the member.
func resolverOf(t *testing.T, m *harness.Member) *net.Resolver {
	t.Helper()
	var found []string
	waittest.Eventually(t, "the address of DNS is logged", func() string {
		if found = regexp.MustCompile(`address=(\S+)`).FindStringSubmatch(m.Logged("listening for DNS queries")); found == nil {
			return "no line has it"
		}
		return ""
	})
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return m.Dial(ctx, network, found[1])
	}}
}

// lookUp returns the SRV records of a name, each as ADDRESS:PORT*WEIGHT, and then its addresses.
func lookUp(t *testing.T, r *net.Resolver, name string) string {
	var got []string
	_, records, _ := r.LookupSRV(t.Context(), "", "", name+domain) // After an error there are none.
	for _, record := range records {
		hosts, _ := r.LookupHost(t.Context(), record.Target)
		got = append(got, fmt.Sprintf("%s:%d*%d", strings.Join(hosts, ","), record.Port, record.Weight))
	}
	hosts, _ := r.LookupHost(t.Context(), name+domain)
	slices.Sort(got)
	slices.Sort(hosts)
	return strings.Join(append(got, hosts...), " ")
}

// awaitDNS waits until lookUp has a result.
func awaitDNS(t *testing.T, r *net.Resolver, name, want string) {
	t.Helper()
	waittest.Eventually(t, "DNS has "+name, func() string { return differs(lookUp(t, r, name), want) })
}

func differs(got, want string) string {
	if got == want {
		return ""
	}
	return fmt.Sprintf("%q, want %q", got, want)
}
