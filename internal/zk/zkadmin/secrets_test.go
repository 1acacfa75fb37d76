package zkadmin

import "testing"

func TestSecretsInComments(t *testing.T) {
	got := hideSecrets("#ssl.keyStore.password=old\n! ssl.trustStore.password = old\n# the port\n")
	if want := "#ssl.keyStore.password=***\n! ssl.trustStore.password = ***\n# the port\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
