package boot

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/version"
	"github.com/okapi-kv/okapi/internal/support/vfs"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestCheck: Check finds what a start would find, and writes nothing.
func TestCheck(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	authority := certtest.NewIssuer(t)
	old, oldKey := authority.Issue(t, "old", time.Now().Add(-time.Hour))
	free := freeAddress(t)
	for _, c := range []struct {
		name     string
		flags    []string
		severity string // of the worst finding
		says     string
	}{
		{"well", nil, "", ""},
		{"port in use", []string{"listen-zookeeper=" + taken.Addr().String()}, api.Critical, "--listen-zookeeper: " + taken.Addr().String() + " cannot be opened: stop the program that uses the port"},
		{"address of another machine", []string{"listen-zookeeper=192.0.2.1:2181"}, api.Critical, "192.0.2.1:2181 cannot be opened: this machine does not have the address"},
		{"log where this user may not write", []string{"wal-dir=/proc/sys/log"}, api.Critical, "this user cannot write to /proc"},
		{"expired certificate", []string{"listen-client-urls=https://" + freeAddress(t), "cert-file=" + old, "key-file=" + oldKey}, api.Warning, "The certificate for etcd has expired"},
		{"no certificate", []string{"listen-client-urls=https://" + freeAddress(t), "cert-file=" + old, "key-file=" + authority.Dir + "/ca.pem"}, api.Critical, "cannot be used"},
		{"somebody else's data", []string{"data-dir=" + filepath.Dir(filepath.Dir(writeIn(t, "member/snap")))}, api.Critical, "seems to be etcd's"},
		{"others are down", []string{"name=n1", "listen-peer-urls=http://" + free, "initial-cluster=n1=http://" + free + ",n2=http://" + freeAddress(t) + ",n3=http://" + taken.Addr().String()}, api.Note, "n2 does not run yet"},
		{"name without address", []string{"name=n1", "listen-peer-urls=http://" + free, "initial-advertise-peer-urls=http://n1.example:2380", "initial-cluster=n1=http://n1.example:2380"}, api.Warning, "The host n1.example in --initial-advertise-peer-urls has no address"},
		{"znodes open to all", []string{"listen-zookeeper=0.0.0.0:0"}, api.Note, "ZooKeeper clients need no password at 0.0.0.0:0, so only ACLs protect the znodes"},
		{"open to users alone", []string{"listen-client-urls=http://0.0.0.0:0", "advertise-client-urls=http://127.0.0.1:2379", "root-password=secret"}, "", ""},
		{"open to all", []string{"listen-client-urls=http://0.0.0.0:0", "advertise-client-urls=http://127.0.0.1:2379"}, api.Note, "Whoever reaches 0.0.0.0:0 can read, change and delete everything"},
	} {
		t.Run(c.name, func(t *testing.T) {
			above := t.TempDir()
			flags := append([]string{"data-dir=" + above + "/data", "disk-reserve=0", "listen-client-urls=http://" + freeAddress(t), "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}, c.flags...)
			up := preflight{cfg: load(t, flags...), lookUp: func(context.Context, string) ([]string, error) { return nil, errors.New("nobody knows it") }}
			found, well := up.run()
			switch {
			case c.severity == "" && len(found) > 0, c.severity != "" && (len(found) == 0 || found[0].Severity != c.severity || !strings.Contains(found[0].What, c.says)):
				t.Errorf("it finds %+v, want %s: %s", found, c.severity, c.says)
			case len(well) < 6:
				t.Errorf("only this is well: %q", well)
			}
			if names, err := os.ReadDir(above); err != nil || len(names) > 0 {
				t.Errorf("it has written %v, %v", names, err)
			}
		})
	}
}

// TestCheckFindsEach: Check finds each problem that would keep a server from serving all its clients, and nothing else.
func TestCheckFindsEach(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy, free, other := taken.Addr().String(), freeAddress(t), freeAddress(t)
	i := certtest.NewIssuer(t)
	files := func(kind string, lasts time.Duration) []string {
		cert, key := i.Issue(t, fmt.Sprint(kind, lasts), time.Now().Add(lasts))
		return []string{kind + "cert-file=" + cert, kind + "key-file=" + key, kind + "trusted-ca-file=" + filepath.Join(i.Dir, "ca.pem")}
	}
	const day = 24 * time.Hour
	junk, huge := writeIn(t, "junk"), fmt.Sprint(int64(1)<<55)
	secure := slices.Clip(append(files("", 30*day), "listen-client-urls=https://"+free))
	peers := slices.Clip(append(files("peer-", 30*day), "listen-peer-urls=https://"+other))
	two := []string{"name=n1", "listen-peer-urls=http://" + free, "initial-cluster=n1=http://" + free + ",n2=http://" + other}
	lost, renamed := dataOf(t, true), dataOf(t, false)
	for _, c := range []struct {
		severity, says string // An empty severity means that no finding has the text.
		flags          []string
	}{
		{api.Critical, "--listen-client-urls: " + busy, []string{"listen-client-urls=http://" + busy}},
		{api.Critical, "--listen-peer-urls: " + busy, []string{"listen-peer-urls=http://" + busy}},
		{api.Critical, "--listen-zookeeper-secure: " + busy, append(secure, "listen-zookeeper-secure="+busy)},
		{api.Warning, "--listen-metrics-urls: " + busy, []string{"listen-metrics-urls=http://" + busy}},
		{api.Warning, "--listen-zookeeper-admin: " + busy, []string{"listen-zookeeper=" + free, "listen-zookeeper-admin=" + busy}},
		{api.Warning, "--initial-cluster has 2 voters", two},
		{api.Warning, "Keys and znodes may take", []string{"quota-backend-bytes=" + huge}},
		{api.Warning, "Keys and znodes may take", []string{"tree-quota-bytes=" + huge}},
		{api.Note, "The disk is too small for --disk-reserve", []string{"disk-reserve=" + huge}},
		{api.Critical, "has lost its log", []string{"data-dir=" + lost}},
		{api.Note, `are of a member that was called "n9"`, []string{"data-dir=" + renamed}},
		{api.Warning, "n2 does not run: nobody listens at " + other, append(two, "initial-cluster-state=existing")},
		{api.Warning, "The host c.example in --advertise-client-urls has no address", []string{"advertise-client-urls=http://c.example:2379"}},
		{api.Critical, "--peer-cert-file", append(peers, "peer-key-file="+junk)},
		{api.Critical, "--zookeeper-ssl-keystore-location", append(secure, "listen-zookeeper-secure="+other, "zookeeper-ssl-keystore-location="+junk)},
		{api.Warning, "The AdminServer would be off: --zookeeper-admin-keystore-location", append(secure, "listen-zookeeper="+other, "listen-zookeeper-admin="+freeAddress(t), "zookeeper-admin-tls=only", "zookeeper-admin-keystore-location="+junk)},
		{api.Warning, "The certificate for etcd expires on", append(files("", 6*day), "listen-client-urls=https://"+free)},
		{"", "expires on", append(files("", 8*day), "listen-client-urls=https://"+free)},
		{api.Warning, "The certificate for peers has expired", append(files("peer-", -day), "listen-peer-urls=https://"+free)},
		{api.Warning, "The certificate for zookeeper has expired", append(files("", -day), "listen-zookeeper-secure="+free)},
		{api.Warning, "The certificate for etcd is not valid for 10.1.1.1", append(secure, "advertise-client-urls=https://10.1.1.1:2379")},
		{api.Warning, "The certificate for peers is not valid for 10.1.1.2", append(peers, "initial-advertise-peer-urls=https://10.1.1.2:2380")},
		{"", "is not valid for", append(secure, peers...)},
		{api.Note, "can pass for a member", append(two, "listen-peer-urls=http://0.0.0.0:0", "initial-advertise-peer-urls=http://"+free)},
		{api.Note, "ZooKeeper clients need no password", append(secure, "listen-zookeeper-secure=0.0.0.0:0", "zookeeper-ssl-client-auth=none")},
		{"", "need no password", append(secure, "listen-zookeeper-secure=0.0.0.0:0")},
		{"", "can read, change and delete", append(secure, "listen-client-urls=https://0.0.0.0:0", "advertise-client-urls=https://127.0.0.1:2379")},
	} {
		base := []string{"data-dir=" + t.TempDir() + "/data", "disk-reserve=0", "listen-client-urls=http://" + freeAddress(t), "listen-zookeeper=", "listen-peer-urls=http://" + freeAddress(t)}
		up := preflight{cfg: load(t, append(base, c.flags...)...), lookUp: func(context.Context, string) ([]string, error) { return nil, errors.New("nobody knows it") }}
		found, _ := up.run()
		at := slices.IndexFunc(found, func(f api.Finding) bool { return strings.Contains(f.What, c.says) })
		if (at >= 0) != (c.severity != "") || at >= 0 && found[at].Severity != c.severity {
			t.Errorf("with %q it finds %+v, want %q: %s", c.flags, found, c.severity, c.says)
		}
	}
}

// TestFindings: each problem has its severity, and says what to do.
func TestFindings(t *testing.T) {
	now := time.Now()
	leaf := func(from, until time.Time) *x509.Certificate {
		return certtest.Sign(t, &x509.Certificate{NotBefore: from, NotAfter: until, DNSNames: []string{"a"}}, nil).Leaf
	}
	old, young, short := leaf(now.AddDate(0, 0, -9), now.AddDate(0, 0, -1)), leaf(now.AddDate(0, 0, 1), now.AddDate(1, 0, 0)), leaf(now.AddDate(0, 0, -1), now.AddDate(0, 0, 3))
	etcd, err := config.LoadEtcd([]string{"--max-snapshots=5", "--memory-mlock"}, nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	const renew = "Replace the file."
	for name, c := range map[string]struct {
		c    preflight
		look func(c *preflight)
		want []api.Finding
	}{
		"notes": {preflight{cfg: etcd}, (*preflight).settings, []api.Finding{
			{Severity: api.Note, What: "--max-snapshots: " + etcd.Notes()[0].Reason}, {Severity: api.Warning, What: "--memory-mlock: " + etcd.Notes()[1].Reason},
		}},
		"refused": {preflight{}, func(c *preflight) { c.unreached("n2", "b:1", syscall.ECONNREFUSED) }, []api.Finding{{Severity: api.Note, What: "n2 does not run yet: nobody listens at b:1.", Do: "Start it too. A majority of the members must run."}}},
		"refused, with data": {preflight{cfg: config.Config{InitialClusterState: config.StateExisting}}, func(c *preflight) { c.unreached("n2", "b:1", syscall.ECONNREFUSED) },
			[]api.Finding{{Severity: api.Note, What: "n2 does not run yet: nobody listens at b:1.", Do: "Start it too. A majority of the members must run."}}},
		"refused, to join": {preflight{first: true, cfg: config.Config{InitialClusterState: config.StateExisting}}, func(c *preflight) { c.unreached("n2", "b:1", syscall.ECONNREFUSED) },
			[]api.Finding{{Severity: api.Warning, What: "n2 does not run: nobody listens at b:1. This server joins a cluster that runs.", Do: "Start it, or correct --initial-cluster."}}},
		"no way": {preflight{}, func(c *preflight) { c.unreached("n2", "b:1", syscall.EHOSTUNREACH) }, []api.Finding{{Severity: api.Warning, What: "n2 cannot be reached at b:1: no route to host.", Do: "Check the address, and the firewall between both machines."}}},
		"expired": {preflight{}, func(c *preflight) { c.certificate("etcd", old) }, []api.Finding{
			{Severity: api.Warning, What: "The certificate for etcd has expired on " + old.NotAfter.Format(time.DateOnly) + ": nobody who checks it connects.", Do: renew},
		}},
		"early": {preflight{}, func(c *preflight) { c.certificate("etcd", young) }, []api.Finding{
			{Severity: api.Warning, What: "The certificate for etcd is valid only from " + young.NotBefore.Format(time.DateTime) + " on.", Do: "Check the clock of this machine: timedatectl"},
		}},
		"short": {preflight{}, func(c *preflight) { c.certificate("peers", short) }, []api.Finding{
			{Severity: api.Warning, What: "The certificate for peers expires on " + short.NotAfter.Format(time.DateOnly) + ".", Do: renew + " A server that runs reads it again."},
		}},
		"another host": {preflight{cfg: config.Config{AdvertiseClientURLs: []string{"https://a:1", "https://b:1", "http://c:1", "unixs://d"}}}, func(c *preflight) { c.certificate("etcd", leaf(now, now.AddDate(1, 0, 0))) }, []api.Finding{
			{Severity: api.Warning, What: "The certificate for etcd is not valid for b, where this server says that it is found.", Do: "Have one made that names this host (subjectAltName)."},
		}},
	} {
		if c.look(&c.c); !cmp.Equal(c.want, c.c.found) {
			t.Errorf("%s (-want +got):\n%s", name, cmp.Diff(c.want, c.c.found))
		}
	}
}

// TestWorstFindingsFirst: findings are in the order of their severity, and then of the checks. The rest is well.
func TestWorstFindingsFirst(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy, data := taken.Addr().String(), filepath.Join(t.TempDir(), "$X")
	up := preflight{lookUp: func(context.Context, string) ([]string, error) { return nil, errors.New("nobody knows it") }, cfg: load(t, "data-dir="+data, "disk-reserve=0", "listen-client-urls=http://0.0.0.0:0", "advertise-client-urls=http://b.x:1,http://a.x:1",
		"listen-zookeeper="+busy, "listen-peer-urls=http://127.0.0.1:0", "initial-advertise-peer-urls=http://127.0.0.1:1")}
	found, well := up.run()
	var got []string
	for _, f := range found {
		got = append(got, f.Severity+" "+f.What)
	}
	want := []string{
		"critical The server would not start: --listen-zookeeper: " + busy + " cannot be opened: stop the program that uses the port, or choose another port: listen tcp " + busy + ": bind: address already in use",
		"warning --data-dir: " + data + ": variables are not replaced here: write what they stand for",
		"warning The host a.x in --advertise-client-urls has no address: nobody knows it.", "warning The host b.x in --advertise-client-urls has no address: nobody knows it.",
		"note Whoever reaches 0.0.0.0:0 can read, change and delete everything until authentication is turned on.",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("findings (-want +got):\n%s", diff)
	}
	if want := []string{"The data directory can be used.", "The disk has room.", "The certificates are valid.", "The other members can be reached."}; !slices.Equal(well, want) {
		t.Errorf("well are %q, want %q", well, want)
	}
}

// dataOf creates the data directory of a member with the name n9. It has no log. That is an error after the first start
// has finished.
func dataOf(t *testing.T, started bool) (folder string) {
	t.Helper()
	d := cluster.Directory{FS: vfs.OS(), Path: t.TempDir()}
	err := d.Create(cluster.Identity{MadeBy: version.Version, ClusterID: 1, MemberID: 2, Directory: 3, Name: "n9"})
	if err == nil && started {
		err = d.Finish()
	}
	if err != nil {
		t.Fatal(err)
	}
	return d.Path
}

// TestCheckInWordsOfZooKeeper: the advice for the operator of a zoo.cfg is complete.
func TestCheckInWordsOfZooKeeper(t *testing.T) {
	up := preflight{cfg: ensemble(t, "1", "0.0.0.0:2888:3888", "127.0.0.1:2889:3889")}
	up.protection()
	var advice string
	for _, f := range up.found {
		advice += f.Do + "\n"
	}
	for _, want := range []string{"sslQuorum=true, ssl.quorum.keyStore.location and ssl.quorum.trustStore.location", "enforce.auth.enabled=true and enforce.auth.schemes"} {
		if !strings.Contains(advice, want) {
			t.Errorf("it advises %q, want %q", advice, want)
		}
	}
}

// TestCheckOfBackups: the check finds a key that is missing, a place that is a file, and a folder that is not mounted.
func TestCheckOfBackups(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", nil, 0o600))
	for want, flags := range map[string][]string{
		"":                   {"backup-to=" + dir + "/new"},
		"--backup-key-file:": {"backup-to=" + dir, "backup-key-file=" + dir + "/none"},
		"is not a directory": {"backup-to=" + dir + "/file"},
		"cannot create":      {"backup-to=" + dir + "/file/okapi"},
		"does not exist":     {"backup-to=" + dir + "/mount/okapi"},
	} {
		c := preflight{cfg: load(t, flags...)}
		if c.backups(); (want == "") != (len(c.found) == 0) || !strings.Contains(fmt.Sprint(c.found), want) {
			t.Errorf("%v: the check finds %v, want %q", flags, c.found, want)
		}
	}
}
