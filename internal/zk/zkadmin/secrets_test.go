package zkadmin

import "testing"

func TestSecretsInComments(t *testing.T) {
	got := hideSecrets("#ssl.keyStore.password=old\n! ssl.trustStore.password = old\n# the port\n")
	if want := "#ssl.keyStore.password=***\n! ssl.trustStore.password = ***\n# the port\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSecretsOnContinuationLines(t *testing.T) {
	got := hideSecrets("a.password=\\\n one\nb.password=t\\\r\n w\\\n o\nc.password=x\\\\\nport=1\n")
	if want := "a.password=***\nb.password=***\nc.password=***\nport=1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
