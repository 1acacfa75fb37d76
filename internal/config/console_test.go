package config

import (
	"io/fs"
	"strings"
	"testing"
)

func TestHasConsole(t *testing.T) {
	for flags, want := range map[string]bool{
		"":              true,
		"console=false": false,
		"listen-client-urls=http://localhost:1,http://[::1]:2,unix:///s": true,
		"listen-client-urls=http://0.0.0.0:1":                            false,
		"listen-client-urls=http://[::]:1":                               false,
		"listen-client-urls=http://127.0.0.1:1,http://10.0.0.1:1":        false,
		"listen-client-urls=http://0.0.0.0:1 console=true":               true,
		"listen-client-urls=http://0.0.0.0:1 console-name=prod":          false,
	} {
		cfg, err := Load(inputs(append(strings.Fields(flags), "advertise-client-urls=http://n1:1"), nil, ""))
		if got := HasConsole(&cfg); err != nil || got != want {
			t.Errorf("with %q: %v, %v, want %v", flags, got, err, want)
		}
	}
}

// TestConsoleInEachWayToStart: the settings of the console count wherever okapi's own settings do.
func TestConsoleInEachWayToStart(t *testing.T) {
	readFile := func(name string) ([]byte, error) {
		if name != "zoo.cfg" {
			return nil, fs.ErrNotExist
		}
		return []byte("dataDir=/none/data\nclientPort=2181\n"), nil
	}
	container := func(environment ...string) (Config, error) {
		cfg, _, err := LoadContainer(Container{Environment: environment, Host: "n1", Folder: t.TempDir(), ReadFile: readFile})
		return cfg, err
	}
	for value, want := range map[string]bool{"true": true, "false": false} {
		own := []string{"OKAPI_CONSOLE=" + value, "OKAPI_CONSOLE_NAME=prod"}
		for name, load := range map[string]func() (Config, error){
			"a file": func() (Config, error) {
				return Load(inputs([]string{"config-file=f.yaml"}, nil, "console: "+value+"\nconsole-name: prod\n"))
			},
			"okapi etcd":                      func() (Config, error) { return LoadEtcd(nil, own, readFile) },
			"okapi zookeeper":                 func() (Config, error) { return LoadZooKeeper("zoo.cfg", own, readFile) },
			"the image":                       func() (Config, error) { return container(own...) },
			"the image with etcd's variables": func() (Config, error) { return container(append(own, "ETCD_NAME=n1")...) },
			"the image with ZooKeeper's":      func() (Config, error) { return container(append(own, "ZOO_MY_ID=1")...) },
		} {
			if cfg, err := load(); err != nil || HasConsole(&cfg) != want || cfg.ConsoleName != "prod" {
				t.Errorf("%s, with %s: the console is %v and has the name %q, %v", name, value, HasConsole(&cfg), cfg.ConsoleName, err)
			}
		}
	}
}
