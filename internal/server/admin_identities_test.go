package server

import (
	"fmt"
	"testing"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

func TestImpliedIdentities(t *testing.T) {
	m := &member{Member: &boot.Member{}}
	m.Config.ZooKeeperSuperDigest, m.Config.ZooKeeperSuperSubject, m.Config.ZooKeeperSuperUsers, m.Config.ZooKeeperAnySASLUser = "boss:hash", "CN=boss", []string{"boss"}, "all"
	shared := "{" + command.SchemeAnySASL + " all}"
	for id, want := range map[command.Identity]string{
		{Scheme: "digest", ID: "boss"}: "[{super }]", {Scheme: "digest", ID: "bos"}: "[]", {Scheme: "x509", ID: "CN=boss"}: "[{super }]", {Scheme: "x509", ID: "CN=ann"}: "[]",
		{Scheme: "sasl", ID: "boss"}: "[" + shared + " {super }]", {Scheme: "sasl", ID: "ann"}: "[" + shared + "]",
	} {
		if got := fmt.Sprint(m.impliedIdentities(id)); got != want {
			t.Errorf("%v brings %s, want %s", id, got, want)
		}
	}
}
