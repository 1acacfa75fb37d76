package client

import (
	"errors"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// TestPasswords: a user without a password is asked for it. --password and the variables of etcdctl have it too.
func TestPasswords(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	saved := Contexts{Contexts: map[string]Settings{"prod": {Endpoints: "http://prod:1", User: "ann"}}}
	if err := saved.Save(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ flags, environment, want, asked string }{
		{"--user ann:pw", "", "ann:pw|", ""},
		{"--user ann:", "", "ann:|", ""},
		{"--user ann --password pw", "", "ann:pw|", ""},
		{"--user ann", "ETCDCTL_PASSWORD=pw", "ann:pw|", ""},
		{"--user ann:pw", "ETCDCTL_PASSWORD=other", "ann:pw|", ""},
		{"--user ann", "", "ann:typed|", "ann in the cluster at http://e:1"},
		{"--zookeeper-user bob", "", "|bob:typed", "bob in the cluster at http://e:1"},
		{"--context prod", "", "ann:typed|", "ann in the cluster prod"},
		{"--password pw", "", "|", ""},
	} {
		t.Run(c.flags, func(t *testing.T) {
			t.Setenv("OKAPI_ENDPOINTS", "http://e:1")
			if name, value, set := strings.Cut(c.environment, "="); set {
				t.Setenv(name, value)
			}
			asked := ""
			client := Client{AskPassword: func(whose string) (string, error) { asked += whose; return "typed", nil }}
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			client.Add(flags)
			if err := flags.Parse(strings.Fields(c.flags)); err != nil {
				t.Fatal(err)
			}
			err := client.Open()
			if got := client.User + "|" + client.ZooKeeperUser; err != nil || got != c.want || asked != c.asked {
				t.Errorf("got %s, %v, and asked for %q; want %s and %q", got, err, asked, c.want, c.asked)
			}
		})
	}
	_, err := OpenContext("prod", func(string) (string, error) { return "", errors.New("there is no terminal to ask for it") })
	if want := "--user ann has no password: there is no terminal to ask for it. Put name:password into OKAPI_USER"; err == nil || err.Error() != want {
		t.Errorf("without a terminal: %v, want %s", err, want)
	}
}
