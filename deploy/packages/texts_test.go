package main

import (
	"compress/gzip"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/testkit/certtest"
)

// TestConfiguration parses the installed configuration file, as it is and with all its examples enabled. These include
// TLS, for which the file says to change the URLs.
func TestConfiguration(t *testing.T) {
	file, err := installed.ReadFile("okapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	plain := string(file)
	examples := regexp.MustCompile(`(?m)^#([a-z0-9-]+: )`).ReplaceAllString(plain, "$1")
	if examples == plain {
		t.Fatal("no examples found")
	}
	folder := t.TempDir()
	writeCertificate(t, folder)
	for name, text := range map[string]string{"as it is": plain, "with its examples": strings.NewReplacer("name: default", "name: n1", "http://", "https://", "/etc/okapi", folder).Replace(examples)} {
		cfg, err := config.Load(config.Inputs{Flags: map[string]string{"config-file": "okapi.yaml"}, ReadFile: func(string) ([]byte, error) { return []byte(text), nil }})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if err := cfg.FoundingProblems(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if cfg.DataDir != "/var/lib/okapi" {
			t.Errorf("%s: the data go into %s", name, cfg.DataDir)
		}
	}
}

// writeCertificate writes the files that the examples name.
func writeCertificate(t *testing.T, folder string) {
	t.Helper()
	own := certtest.Sign(t, &x509.Certificate{}, nil)
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, block := range map[string]*pem.Block{
		"server.key": {Type: "PRIVATE KEY", Bytes: key}, "server.crt": {Type: "CERTIFICATE", Bytes: own.Certificate[0]}, "ca.crt": {Type: "CERTIFICATE", Bytes: own.Certificate[0]},
	} {
		if err := os.WriteFile(filepath.Join(folder, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestServiceLimits checks that the installed server may open a file for each client that its default settings permit.
// With fewer files it refuses clients.
func TestServiceLimits(t *testing.T) {
	unit, err := installed.ReadFile("okapi.service")
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(unit), "\nLimitNOFILE=")
	text, _, _ := strings.Cut(after, "\n")
	limit, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	if cfg := config.Default(); limit <= cfg.MaxClientConnections+cfg.ZooKeeperConnections {
		t.Errorf("it may open %d files, for %d etcd clients and %d ZooKeeper clients", limit, cfg.MaxClientConnections, cfg.ZooKeeperConnections)
	}
}

// TestTexts checks that links lead to the commit, and that each command has a manual page, also the one that parses its
// flags itself.
func TestTexts(t *testing.T) {
	s := &sources{dir: "../..", programs: t.TempDir(), revision: "v1.2.3", version: "1.2.3"}
	if got, want := s.absoluteLinks("[a](docs/a.md#b) [c](#c) [d](https://d)"), "[a](https://github.com/okapi-kv/okapi/blob/v1.2.3/docs/a.md#b) [c](#c) [d](https://d)"; got != want {
		t.Errorf("links: %s, want %s", got, want)
	}
	folder := t.TempDir()
	if err := writeTexts(s, folder); err != nil {
		t.Fatal(err)
	}
	licences, err := os.ReadFile(filepath.Join(folder, "licences.txt"))
	for _, want := range []string{"go.etcd.io/raft/v3@v3", "the standard library of Go", "preact, in the web console", "Redistribution and use in source and binary forms"} {
		if !strings.Contains(string(licences), want) {
			t.Errorf("the licences of the libraries (%v) lack %q", err, want)
		}
	}
	for page, want := range map[string]string{"okapi": "okapi 1.2.3", "okapi-serve": "--data-dir", "okapi-etcd": "--initial-cluster-token", "okapi-zookeeper": "zoo.cfg", "okapi-snapshot-restore": "restore"} {
		text, err := decompress(filepath.Join(folder, "man", page+".1.gz"))
		if err != nil {
			t.Error(err)
		} else if !strings.Contains(text, want) {
			t.Errorf("the page of %s has no %s:\n%.300s", page, want, text)
		}
	}
}

func decompress(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	packed, err := gzip.NewReader(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	text, err := io.ReadAll(packed)
	return string(text), err
}
