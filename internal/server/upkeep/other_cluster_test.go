package upkeep

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/replica/transport"
	"github.com/okapi-kv/okapi/internal/server/boot"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// A member that has founded a cluster of its own by mistake warns that the others in its flags do not belong to it.
func TestOtherClusterIsWarned(t *testing.T) {
	const self, other = "http://10.0.0.1:2380", "http://10.0.0.2:2380"
	for _, c := range []struct {
		initial string
		members []string
		warned  bool
	}{
		{"n1=" + self, []string{self}, false},
		{"n1=" + self + ",n2=" + other, []string{self}, true},
		{"n1=" + self + ",n2=HTTP://N2.example:2380", []string{self, "http://n2.example:2380"}, false},
		{"n1=" + self + ",n2=" + other, []string{self, other}, false},
		{"n1=" + self + ",n2=" + other + ",n3=http://10.0.0.3:2380", []string{self, other}, false},
	} {
		var out bytes.Buffer
		m := Member{Member: &boot.Member{
			Config: load(t, "name=n1", "initial-advertise-peer-urls="+self, "initial-cluster="+c.initial), Log: slog.New(slog.NewTextHandler(&out, nil)),
			Identity: cluster.Identity{Name: "n1"},
		}}
		var members state.Membership
		for _, url := range c.members {
			members.Members = append(members.Members, state.Member{PeerURLs: []string{url}})
		}
		m.warnOtherCluster(members, func([]config.Member) []join.Answer { return nil })
		if warned := out.Len() > 0; warned != c.warned {
			t.Errorf("%s in a cluster of %v: it says %q", c.initial, c.members, out.String())
		}
	}
}

// The member with the only data advises to keep them, and how to add the members without data.
func TestAdviceForOtherCluster(t *testing.T) {
	others := []config.Member{{Name: "n2", PeerURLs: []string{"http://n2:2380"}}, {Name: "n3", PeerURLs: []string{"http://n3:2380"}}}
	empty, used := transport.JoinResponse{Status: transport.JoinFounding}, transport.JoinResponse{Status: transport.JoinUnknown, Text: join.DataPrefix + "3 keys"}
	silent := join.Answer{From: "n2", Err: errors.New("connection refused")}
	unused := join.Answer{From: "n2", JoinResponse: transport.JoinResponse{Status: transport.JoinUnknown}}
	for want, answers := range map[string][]join.Answer{
		"command okapi member add n2 --peer-urls": {unused},
		"data 3 keys": {unused, {From: "n3", JoinResponse: used}},
		"they have no data. Keep those of this member":         {{From: "n2", JoinResponse: empty}, {From: "n3", JoinResponse: empty}},
		"command okapi member add n3 --peer-urls":              {silent, {From: "n3", JoinResponse: empty}},
		"they have data too, of another cluster. Keep both":    {{From: "n2", JoinResponse: empty}, {From: "n3", JoinResponse: used}},
		"member n3 data 3 keys":                                {silent, {From: "n3", JoinResponse: used}},
		"they do not answer, so its data may be the only ones": {silent},
	} {
		advice, details := adviseOtherCluster(others, answers)
		if text := fmt.Sprint(advice, " ", details); !strings.Contains(strings.ReplaceAll(text, "[", ""), want) {
			t.Errorf("it says %q, want %q", text, want)
		}
	}
}
