package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// FollowedZooFile returns the settings of the followed ZooKeeper, or nil unless FollowZooKeeper names its zoo.cfg.
func FollowedZooFile(c *Config) map[string]string {
	set, _ := readZooFile(strings.Join(c.FollowZooKeeper, ",")) // Addresses and directories are no file.
	return set
}

// followedInZooFile returns what to follow if name is the zoo.cfg of a server: all servers, or the folders and the
// address for clients of a single one. is is false if name is no file.
func followedInZooFile(name string) (all []string, is bool, err error) {
	isNamed := filepath.Ext(name) == ".cfg"
	info, err := os.Stat(name)
	switch {
	case err != nil && isNamed:
		return nil, true, fmt.Errorf("read the zoo.cfg of a server: %w", err)
	case err != nil || !info.Mode().IsRegular() || !isFolder(name) && !isNamed:
		return nil, false, nil
	}
	set, err := readZooFile(name)
	if file := set["dynamicConfigFile"]; file != "" && err == nil { // It has all servers.
		var servers map[string]string
		servers, err = readZooFile(file)
		maps.Copy(set, servers)
	}
	if err != nil {
		return nil, true, err
	}
	clients := ""
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if s, is := parseServer(set[key]); is && serverSetting.MatchString(key) {
			all, clients = append(all, net.JoinHostPort(strings.Trim(s.hosts[0], "[]"), s.ports[0])), s.clients
		}
	}
	if len(all) > 1 || len(all) == 1 && strings.EqualFold(set["standaloneEnabled"], "false") {
		return all, true, nil
	}
	if set["dataDir"] == "" {
		return nil, true, errors.New(name + ": it is no zoo.cfg, because it has no dataDir")
	}
	all = nil
	for _, folder := range []string{set["dataDir"], set["dataLogDir"]} {
		if folder != "" {
			if folder, err = filepath.Abs(folder); err != nil {
				return nil, true, err
			}
			all = append(all, folder)
		}
	}
	return append(all, clientAddress(set, clients)), true, nil
}

// clientAddress returns where the clients of this machine connect. line is what the server line says of it, if there is
// one.
func clientAddress(set map[string]string, line string) string {
	host, port := set["clientPortAddress"], cmp.Or(set["clientPort"], set["secureClientPort"])
	if port == "" {
		i := strings.LastIndexByte(line, ':')
		host, port = line[:max(i, 0)], cmp.Or(line[i+1:], "2181")
	}
	if host = strings.Trim(host, "[]"); isEverywhere(host) {
		host = "localhost"
	}
	return net.JoinHostPort(host, port)
}

// readZooFile returns the settings in a configuration file of ZooKeeper.
func readZooFile(name string) (map[string]string, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%w: name a file that this user can read", err)
	}
	set := map[string]string{}
	for _, p := range parseProperties(content) {
		set[p.key] = p.value
	}
	return set, nil
}
