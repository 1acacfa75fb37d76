package join

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

// TestNamesThatComeLater: a member whose host name cannot be resolved yet waits for it, logs that once, and continues.
func TestNamesThatComeLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		asked := 0
		n := dnsWait{log: slog.New(slog.NewTextHandler(&log, nil)), lookUp: func(host string) ([]string, error) {
			if host != "n1.example" {
				return []string{host}, nil
			}
			if asked++; asked < 5 {
				return nil, errors.New("no such host")
			}
			return []string{"10.0.0.1"}, nil
		}}
		cfg := load(t, "initial-advertise-peer-urls=http://10.0.0.1:2380", "initial-cluster=default=http://n1.example:2380", "listen-zookeeper=n1.example:2181")
		if err := cfg.FoundingProblems(); err != nil {
			t.Fatal(err)
		}
		if founding, err := n.deriveFounding(t.Context(), cfg); err != nil || len(founding.Members) != 1 {
			t.Errorf("founding: %v, %v", founding, err)
		}
		asked = 0
		if err := n.awaitOwn(t.Context(), &cfg); err != nil || asked != 5 {
			t.Errorf("after %d questions: %v", asked, err)
		}
		if told := strings.Count(log.String(), "a host name cannot be resolved"); told != 1 {
			t.Errorf("it is told %d times:\n%s", told, log.String())
		}
		ended, end := context.WithCancel(t.Context())
		end()
		asked = 0
		if err := n.awaitOwn(ended, &cfg); !errors.Is(err, context.Canceled) {
			t.Errorf("told to stop: %v", err)
		}
		// Another address is an error, whatever the names resolve to.
		wrong := load(t, "initial-advertise-peer-urls=http://10.0.0.2:2380", "initial-cluster=default=http://n1.example:2380")
		if _, err := n.deriveFounding(t.Context(), wrong); err == nil || !strings.Contains(err.Error(), "make them equal") {
			t.Errorf("another address: %v", err)
		}
	})
}
