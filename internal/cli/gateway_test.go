package cli

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/okapi-kv/okapi/internal/cli/gateway"
)

// srvRecords is a resolver with SRV records, by their names. A value has addresses with their priorities, separated by
// blanks.
type srvRecords map[string]string

func (r srvRecords) LookupSRV(_ context.Context, service, proto, domain string) (string, []*net.SRV, error) {
	text, known := r["_"+service+"._"+proto+"."+domain]
	if !known {
		return "", nil, errors.New("no such records")
	}
	var all []*net.SRV
	for one := range strings.FieldsSeq(text) {
		record := new(net.SRV)
		host, port, _ := strings.Cut(one, ":")
		record.Target = host + "."
		if _, err := fmt.Sscanf(port, "%d/%d", &record.Port, &record.Priority); err != nil {
			return "", nil, err
		}
		all = append(all, record)
	}
	return "", all, nil
}

func (srvRecords) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

// TestGatewayFindsMembers: flags name the members, as host:port or URL, or DNS does. Members from DNS with a wrong
// certificate get no clients.
func TestGatewayFindsMembers(t *testing.T) {
	member := httptest.NewTLSServer(http.NotFoundHandler())
	defer member.Close()
	own, authority := strings.TrimPrefix(member.URL, "https://"), t.TempDir()+"/ca.pem"
	writePEM(t, authority, "CERTIFICATE", member.Certificate().Raw)
	dns := srvRecords{"_etcd-client-ssl._tcp.x": own + "/7 127.0.0.1:1/3", "_etcd-client._tcp.x": "10.0.0.1:2379/0", "_etcd-client-ssl-blue._tcp.x": "127.0.0.1:1/0"}
	const domain = "x"
	for name, c := range map[string]struct {
		o    gatewayOptions
		want string
	}{
		"flags":         {gatewayOptions{endpoints: []string{"10.0.0.1:1", "http://a:2/", "https://[::1]:3"}}, "10.0.0.1:1/0 a:2/0 [::1]:3/0"},
		"no port":       {gatewayOptions{endpoints: []string{"10.0.0.1"}}, `--endpoints: "10.0.0.1": want a host and a port`},
		"an empty port": {gatewayOptions{endpoints: []string{"a:1", "a:"}}, `--endpoints: "a:": want a host and a port`},
		"no endpoints":  {gatewayOptions{}, "--endpoints is empty"},
		// A member that does not answer may come back.
		"DNS, not beside endpoints": {gatewayOptions{srv: domain, endpoints: []string{"a:1"}, authorities: authority}, own + "/7 127.0.0.1:1/3"},
		"another authority":         {gatewayOptions{srv: domain}, "127.0.0.1:1/3"},
		"insecure":                  {gatewayOptions{srv: domain, insecure: true}, own + "/7 127.0.0.1:1/3 10.0.0.1:2379/0"},
		"another name":              {gatewayOptions{srv: domain, srvName: "blue"}, "127.0.0.1:1/0"},
		"no records":                {gatewayOptions{srv: "y"}, "--discovery-srv y finds no member"},
		"no authority":              {gatewayOptions{srv: domain, authorities: "gateway_test.go", authoritiesFlag: "cacert"}, "--cacert gateway_test.go holds no certificate"},
		"no file":                   {gatewayOptions{srv: domain, authorities: "none", authoritiesFlag: "cacert"}, "--cacert: open none"},
	} {
		found, err := c.o.find(t.Context(), dns, slog.New(slog.DiscardHandler))
		var all []string
		for _, one := range found {
			all = append(all, fmt.Sprintf("%s/%d", one.Address, one.Priority))
		}
		if got := strings.Join(all, " "); err == nil && got != c.want || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %s, %v, want %s", name, got, err, c.want)
		}
	}
	o := gatewayOptions{listen: own}
	for address, want := range map[string]string{own: "is one of the members", "10.0.0.1:1": "cannot be opened: stop the program that uses the port"} {
		if l, err := o.open(t.Context(), []gateway.Endpoint{{Address: address}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a gateway at the port of a member, with the endpoint %s: %v, %v, want %s", address, l, err, want)
		}
	}
}

// TestProxyFiles: each flag of the proxy changes the TLS for members or for clients. Flags that need each other have an
// error that says so.
func TestProxyFiles(t *testing.T) {
	cert, key := certificateOf(t, "")
	for name, c := range map[string]struct {
		o       proxyOptions
		members bool   // whether TLS is used for them
		clients string // how their certificates are checked, or the error
	}{
		"clear text":         {proxyOptions{gatewayOptions: gatewayOptions{endpoints: []string{"a:1", "http://b:1"}}}, false, "none"},
		"https":              {proxyOptions{gatewayOptions: gatewayOptions{endpoints: []string{"a:1", "https://b:1"}}}, true, "none"},
		"DNS":                {proxyOptions{gatewayOptions: gatewayOptions{srv: "x"}}, true, "none"},
		"insecure DNS":       {proxyOptions{gatewayOptions: gatewayOptions{srv: "x", insecure: true}}, false, "none"},
		"an authority":       {proxyOptions{gatewayOptions: gatewayOptions{authorities: cert}}, true, "none"},
		"any certificate":    {proxyOptions{skipVerify: true}, true, "none"},
		"for clients":        {proxyOptions{certFile: cert, keyFile: key}, false, tls.NoClientCert.String()},
		"clients prove it":   {proxyOptions{certFile: cert, keyFile: key, clientAuthorities: cert}, false, tls.RequireAndVerifyClientCert.String()},
		"a key alone":        {proxyOptions{keyFile: key}, false, "--cert-file is missing"},
		"authorities alone":  {proxyOptions{clientAuthorities: cert}, false, "--cert-file is missing"},
		"another key":        {proxyOptions{certFile: cert, keyFile: cert}, false, "--cert-file " + cert + " and --key-file " + cert + " cannot be used"},
		"no authority there": {proxyOptions{certFile: cert, keyFile: key, clientAuthorities: key}, false, "--trusted-ca-file " + key + " holds no certificate"},
	} {
		members, err := c.o.forMembers()
		if err != nil || (members != nil) != c.members || c.members && (members.InsecureSkipVerify != c.o.skipVerify || (members.RootCAs != nil) != (c.o.authorities != "")) {
			t.Errorf("%s: for members %+v, %v", name, members, err)
		}
		got, clients := "none", (*tls.Config)(nil)
		if clients, err = c.o.forClients(); err != nil {
			got = err.Error()
		} else if clients != nil {
			got = clients.ClientAuth.String()
		}
		if !strings.HasPrefix(got, c.clients) || clients != nil && (clients.ClientCAs != nil) != (c.o.clientAuthorities != "") {
			t.Errorf("%s: for clients %s, want %s", name, got, c.clients)
		}
	}
}

// TestGatewaysRun: gateway and grpc-proxy say when they are ready, in the words of etcd, and pass requests on until a
// signal stops them.
func TestGatewaysRun(t *testing.T) {
	member := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "member at "+r.URL.Path) // The client notices an error.
	}))
	member.Config.Protocols = new(http.Protocols)
	member.Config.Protocols.SetHTTP1(true)
	member.Config.Protocols.SetUnencryptedHTTP2(true)
	member.Start()
	defer member.Close()
	for line, ready := range map[string]string{"gateway start": "ready to proxy client requests", "grpc-proxy": "started gRPC proxy"} {
		read, write := io.Pipe()
		ended := make(chan int, 1)
		go func() {
			ended <- Main(append(strings.Fields(line), "--listen-addr", "127.0.0.1:0", "--endpoints", member.URL), io.Discard, write, Program{})
			write.Close()
		}()
		log := bufio.NewScanner(read)
		log.Scan()
		at := regexp.MustCompile(`msg="` + ready + `" address=(\S+) endpoints=` + strings.TrimPrefix(member.URL, "http://")).FindStringSubmatch(log.Text())
		if at == nil {
			t.Fatalf("okapi %s says %q, want %q with its address", line, log.Text(), ready)
		}
		go func() { _, _ = io.Copy(io.Discard, read) }() // until it ends
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		answer, err := client.Get("http://" + at[1] + "/version")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || string(text) != "member at /version" {
			t.Errorf("okapi %s answers %q, %v", line, text, err)
		}
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if status := <-ended; status != 0 {
			t.Errorf("okapi %s: a signal ends it with status %d", line, status)
		}
	}
	for line, want := range map[string]string{
		"gateway now": `okapi gateway takes flags alone, not "now"`, "gateway start now": `okapi gateway takes flags alone, not "start now"`, "grpc-proxy --endpoints=": "--endpoints is empty", "grpc-proxy --cert none": "--cert none and --key  cannot be used", "grpc-proxy --key-file k": "--cert-file is missing",
		"gateway --listen-addr " + member.Listener.Addr().String() + " --endpoints 127.0.0.1:1": "cannot be opened: stop the program that uses the port",
	} {
		if status, _, errs := call(never, strings.Fields(line)...); status != 1 || !strings.HasPrefix(errs, "okapi: ") || !strings.Contains(errs, want) {
			t.Errorf("okapi %s: status %d, %s, want %s", line, status, errs, want)
		}
	}
}
