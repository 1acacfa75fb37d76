package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestServersInData: a file that names no other server gives the same settings as one with the whole list, if the other
// servers are in the data. The line of this server counts if it is there.
func TestServersInData(t *testing.T) {
	const (
		first, own, third = "zoo1:2888:3888:participant", "10.0.0.2:2888:3888:participant", "zoo3:2888:3888:observer"
		secure            = "sslQuorum=true\nssl.quorum.keyStore.location=zoo_file_test.go\nssl.quorum.trustStore.location=zoo_file_test.go\n"
	)
	load := func(text string) Config {
		t.Helper()
		cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/none/data\nclientPort=2181\n" + text, "/none/data/myid": "2"})
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	inData := ServersInData{Self: 2, Lines: map[int64]string{1: first, 2: own, 3: third}}
	for _, c := range []struct{ name, more, line, counts string }{
		{"no line", "", "", own},
		{"its own line", "", "server.2=0.0.0.0:12888:3888\n", "0.0.0.0:12888:3888"},
		{"the line of another server", "", "server.1=" + first + "\n", own},
		{"its client port is also the port for servers", "", "server.2=10.0.0.2:2181:3888\n", own},
		{"servers use TLS", secure, "", own},
	} {
		short := load(c.more + c.line)
		got, err := short.WithServers(inData)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		want := load(c.more + "server.1=" + first + "\nserver.2=" + c.counts + "\nserver.3=" + third + "\n")
		if diff := cmp.Diff(settingsOf(want), settingsOf(got)); diff != "" || !got.ByName() {
			t.Errorf("%s: settings (-want +got):\n%s", c.name, diff)
		}
		if short.ServersFromData() || !got.ServersFromData() {
			t.Errorf("%s: it is not known where the list is from", c.name)
		}
	}
	alone := load("")
	if _, err := alone.WithServers(ServersInData{Self: 2, Lines: map[int64]string{1: first}}); err == nil || !strings.Contains(err.Error(), "server.2 in zoo.cfg: is missing") {
		t.Errorf("the address of this server is not known: %v", err)
	}
}
