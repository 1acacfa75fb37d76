package recipes

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestParseURL(t *testing.T) {
	for url, want := range map[string]string{
		"zk://a":                    "zk [a:2181] ",
		"zk://a:1, b/app/":          "zk [a:1 b:2181] /app",
		"etcd://[::1],[::2]:5/a/b":  "etcd [[::1]:2379 [::2]:5] /a/b",
		"a:2181":                    "must begin with zk:// or etcd://",
		"http://a:2379":             "must begin with zk:// or etcd://",
		"zk://":                     "must look like",
		"zk://a,,b":                 "must look like",
		"zk://a:70000":              "must look like",
		"zk://::1":                  "must look like",
		"zk://a//b":                 "invalid part",
		"etcd://root:secret@a:2379": "WithLogin",
	} {
		scheme, servers, prefix, err := parseURL(url)
		got := fmt.Sprint(scheme, " ", servers, " ", prefix)
		if err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret")) || err == nil && got != want {
			t.Errorf("%s: got %q and the error %v, want %q", url, got, err, want)
		}
	}
}

func TestOpenRefusesWrongOptions(t *testing.T) {
	// WithTTL(10) is ten nanoseconds.
	for _, option := range []Option{WithTTL(10), WithTTL(1000 * time.Hour), WithLayout(7)} {
		if _, err := Open("zk://127.0.0.1:1", option); err == nil {
			t.Error("Open has accepted a wrong option")
		}
	}
}

func TestNames(t *testing.T) {
	tree, keys := &Client{layout: curatorLayout()}, &Client{layout: etcdLayout()}
	for _, name := range []string{"/a", "/a/b.c", "/服务"} {
		if err := tree.recipe(name).invalid; err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, name := range []string{"a", "/", "/a/", "/a//b", "/a/..", "/a\n", "/\xff"} {
		if tree.recipe(name).invalid == nil || keys.recipe(name).invalid != nil {
			t.Errorf("%q must be a name on etcd only", name)
		}
	}
	if keys.recipe("").invalid == nil {
		t.Error("the empty name was accepted")
	}
}
