package netaddr

import (
	"slices"
	"testing"
)

func TestParseURLs(t *testing.T) {
	got, err := ParseURLs("https://b:2, http://a:1")
	if err != nil || !slices.Equal(got, []string{"http://a:1", "https://b:2"}) {
		t.Errorf("= %v, %v", got, err)
	}
	if got, err := ParseURLs("unixs://n1:1,unix:///run/N1"); err != nil || !slices.Equal(got, []string{"unix:///run/N1", "unixs://n1:1"}) {
		t.Errorf("sockets = %v, %v", got, err)
	}
	for _, list := range []string{"", " ", "http://a:1,", "http://a:1,http://a:1", "a", "unix://"} {
		if got, err := ParseURLs(list); err == nil {
			t.Errorf("%q: accepted as %v", list, got)
		}
	}
}
