package upkeep

import (
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/testkit/servertest"
)

// TestDisputedSettingIsLoggedOnce: a member whose value of a setting is not used says so once, with the values of all
// voters. It also says when a setting of the cluster has changed.
func TestDisputedSettingIsLoggedOnce(t *testing.T) {
	flags := []string{"data-dir=/data", "name=n1", "listen-peer-urls=http://127.0.0.1:3", "initial-cluster=n1=http://127.0.0.1:3,n2=http://127.0.0.1:4,n3=http://127.0.0.1:5"}
	m := assembled(t, load(t, append(flags, "quota-backend-bytes=1GiB", "tree-history=1h")...), func(ids []uint64) []command.Command {
		return []command.Command{&command.Declare{ID: ids[1], Settings: []command.SettingValue{{Setting: command.SettingQuotaBytes, Value: 2 << 30}}}, &command.Declare{ID: ids[2]}}
	})
	log := new(servertest.Log)
	m.Log, m.Config = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})), load(t, append(flags, "quota-backend-bytes=3GiB", "tree-history=1h", "tree-prefix=/x")...)
	m.files.open(m)
	for range 2 {
		m.files.logSettings(m)
	}
	m.files.settings.TreeHistory = 60_000
	m.files.logSettings(m)
	want := `level=WARN msg="this member's --tree-prefix is ignored: the prefix cannot change after the cluster is bootstrapped" here=/x cluster=/zk
level=WARN msg="this member's value of a setting is not used yet: the cluster keeps its value until all voters that set it have the same one" setting=--quota-backend-bytes here=3GiB cluster=1GiB named="n1: unknown yet, n2: 2GiB, n3: not set"
level=INFO msg="a setting of the cluster has changed: all voters that set it have the same value now" setting=--tree-history value=1h0m0s former=1m0s
`
	if diff := cmp.Diff(want, log.String()); diff != "" {
		t.Errorf("the log (-want +got):\n%s", diff)
	}
}

// TestForeignServers: the list of servers in a file is ignored if the cluster has other numbers, or other addresses for
// these numbers.
func TestForeignServers(t *testing.T) {
	const first, second = "zoo1:2888:3888", "zoo2:2888:3888"
	m := assembled(t, ensemble(t, "1", first, second), func(ids []uint64) []command.Command {
		return []command.Command{&command.ChangeMembers{Verdict: command.Proceed, Changes: []command.MemberChange{{Action: command.SetPeerURLs, ID: ids[1], PeerURLs: []string{"http://zoo2:2888"}}}}}
	})
	for _, c := range []struct {
		number, first, second string
		foreign               bool
		servers               int
		says                  string
	}{
		{"1", first, second, false, 2, ""}, {"2", first, second, true, 0, "the cluster knows this server by another number\" here=2 cluster=1"},
		{"1", second, "zoo3:2888:3888", true, 2, "one of them has the address of another server of the cluster"},
	} {
		log := new(servertest.Log)
		m.Config, m.Log = ensemble(t, c.number, c.first, c.second), slog.New(slog.NewTextHandler(log, nil))
		m.files.open(m)
		if m.files.foreign != c.foreign || len(m.files.declared.Servers) != c.servers || m.files.edited || !log.Has(c.says) || (len(log.String()) > 0) != c.foreign {
			t.Errorf("%+v: the list is foreign: %v, and has %d servers; the log says\n%s", c, m.files.foreign, len(m.files.declared.Servers), log.String())
		}
	}
}

// TestDeclaration: a member declares the settings that its flags set, in any unit, and no others.
func TestDeclaration(t *testing.T) {
	value := func(s command.Setting, v int64) command.SettingValue {
		return command.SettingValue{Setting: s, Value: v}
	}
	for _, c := range []struct {
		flags []string
		want  []command.SettingValue
	}{
		{nil, nil},
		{[]string{"quota-backend-bytes=0", "tree-quota-bytes=0", "tree-prefix=/a"}, nil},
		{[]string{"quota-backend-bytes=-1", "tree-quota-bytes=2GiB", "tree-history=10m"}, []command.SettingValue{
			value(command.SettingTreeHistory, 600_000), value(command.SettingQuotaBytes, 0), value(command.SettingTreeQuotaBytes, 2<<30),
		}},
	} {
		got := declaration(load(t, c.flags...), 7)
		// For settings that do not depend on the machine, the default counts as a value.
		want := append(c.want, value(command.SettingEnforceQuota, 0), value(command.SettingSkipACL, 0))
		if diff := cmp.Diff(command.Declare{ID: 7, Settings: want}, got); diff != "" {
			t.Errorf("%q (-want +got):\n%s", c.flags, diff)
		}
	}
}

// TestDeclaredServers: a zoo.cfg declares its list of servers, in the order of their numbers.
func TestDeclaredServers(t *testing.T) {
	files := map[string]string{
		"zoo.cfg": "dataDir=/nowhere\nclientPort=2181\nserver.10=zk10:2888:3888:observer\nserver.2=zk2:2888:3888;2181\nserver.1=0.0.0.0:2888:3888\n", "/nowhere/myid": "2\n",
	}
	cfg, err := config.LoadZooKeeper("zoo.cfg", nil, func(name string) ([]byte, error) { return []byte(files[name]), nil })
	if err != nil {
		t.Fatal(err)
	}
	want := []command.Server{{Number: 1, PeerURLs: []string{"http://0.0.0.0:2888"}}, {Number: 2, PeerURLs: []string{"http://zk2:2888"}}, {Number: 10, PeerURLs: []string{"http://zk10:2888"}, Role: command.Observer}}
	if diff := cmp.Diff(want, declaration(cfg, 7).Servers); diff != "" {
		t.Errorf("servers (-want +got):\n%s", diff)
	}
}
