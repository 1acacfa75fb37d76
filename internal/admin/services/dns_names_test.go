package services

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/okapi-kv/okapi/internal/testkit/proptest"
)

func TestDNSLabel(t *testing.T) {
	for name, want := range map[string]string{
		"web": "web", "org.acme.Pay": "org-acme-pay", "eu/org.acme.Pay:1.0": "eu-org-acme-pay-1-0", "/svc/pay_v2": "svc-pay-v2",
		strings.Repeat("a", 63): strings.Repeat("a", 63), strings.Repeat("a", 64): strings.Repeat("a", 54) + "-ffe054fe", "": "e3b0c442",
	} {
		if got := DNSLabel(name); got != want {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
	if a, b := DNSLabel("pay-支付"), DNSLabel("pay-订单"); a == b {
		t.Errorf("two names have the label %s", a)
	}
	proptest.Check(t, func(t *rapid.T) {
		label := DNSLabel(rapid.String().Draw(t, "name"))
		if !IsHostName(label+".svc") || strings.ContainsAny(label, "._") || strings.Trim(label, "-") != label {
			t.Fatalf("%q is no label", label)
		}
	})
}
