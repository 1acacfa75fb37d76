package config

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/okapi-kv/okapi/internal/replica/cluster"
)

// dropBesideFile drops the settings that were given in addition to a file, and notes them. The note has the name of a
// flag without dashes. With dashes, the log would replace it by its place in the file. It returns the names of those
// that check certificates.
//
// The password of root stays. An etcd has no such setting: the image that has it sets the password after the start.
func (r *etcdReader) dropBesideFile() (checks map[string]string) {
	const kept = "root-password"
	password, passwordName := r.given[kept], r.flagNames[kept]
	delete(r.given, "config-file")
	delete(r.given, kept)
	checks = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(r.given)) {
		written := cmp.Or(r.flagNames[name], name+" on the command line")
		if slices.Contains(certificateChecks, name) && !isOff(r.given[name]) {
			checks[name] = written
		}
		r.notes = append(r.notes, Note{Setting: written, Reason: besideFile, Warning: true})
	}
	clear(r.given)
	clear(r.flagNames)
	if password != "" {
		r.given[kept], r.flagNames[kept] = password, passwordName
	}
	return checks
}

// certificateChecks are the flags that make etcd check certificates.
var certificateChecks = []string{
	"client-cert-auth", "trusted-ca-file", "client-crl-file", "client-cert-allowed-hostname", "client-cert-allowed-cn",
	"peer-client-cert-auth", "peer-trusted-ca-file", "peer-crl-file", "peer-cert-allowed-hostname", "peer-cert-allowed-cn",
}

const besideFile = "is ignored, because only the --config-file counts if there is one, as in etcd: write it into that"

// refuseLostChecks refuses checks of certificates that were dropped because of the file, unless the file has them too.
func (r *etcdReader) refuseLostChecks(dropped map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(dropped)) {
		if _, has := r.given[name]; !has {
			r.problems = append(r.problems, dropped[name]+": "+besideFile+", or remove it")
		}
	}
}

// refuseIgnoredData returns an error if a --data-dir that was dropped because of the file has okapi's data, and the
// directory that counts has none.
func refuseIgnoredData(ignored, used string) error {
	hasData := func(dir string) bool { return exists(filepath.Join(FindDataFolder(dir), cluster.IdentityFile)) }
	if ignored == "" || !hasData(ignored) || hasData(used) {
		return nil
	}
	return fmt.Errorf("%s has okapi's data, and %s has none, but the data-dir outside the file %s", ignored, used, besideFile)
}

// readFile reads the configuration file.
func (r *etcdReader) readFile(name string, readFile func(string) ([]byte, error)) {
	content, err := readFile(ExpandHome(name, r.environment["HOME"]))
	if err != nil {
		r.problems = append(r.problems, fmt.Sprintf("--config-file: %v: name a file that this user can read", err))
		return
	}
	top, err := yamlFields(yamlValue{content, QuoteScalars(content)}, yaml.Unmarshal)
	if err != nil {
		r.problems = append(r.problems, fmt.Sprintf("--config-file: %s is not a valid configuration of etcd: %s", name, oneLine(err)))
		return
	}
	r.take(name, "", top, func(key string) string { return key })
	if r.texts.formerName != "" {
		r.given["name"] = r.texts.name(r.given["name"], r.given["initial-cluster"])
	}
	r.notes = append(r.notes, r.texts.notes...)
}

// defaultDataDir returns etcd's default, which has the name of the member.
func (r *etcdReader) defaultDataDir() string {
	if former := r.texts.formerName; former != "" && !isMissing(former+".etcd") {
		if err := checkFormerPath(former+".etcd", r.flags["name"]+".etcd"); err != nil && r.flags["data-dir"] == "" {
			r.problems = append(r.problems, "the default of --data-dir: "+err.Error())
		}
		return former + ".etcd"
	}
	return cmp.Or(r.flags["name"], "default") + ".etcd"
}

// take reads one level of the file. above is the beginning of its keys, and flagOf returns the flag for a key.
func (r *etcdReader) take(file, above string, level map[string]yamlValue, flagOf func(key string) string) {
	for _, key := range slices.Sorted(maps.Keys(level)) {
		if below, err := yamlFields(level[key], yaml.Unmarshal); err == nil && sections[key] != nil {
			r.take(file, key+".", below, sections[key])
			continue
		}
		name, known := r.known(flagOf(key))
		value, err := r.texts.read(name, level[key])
		word := above + key + " in " + file
		switch {
		case level[key].isNull():
		case !known:
			r.handleUnknown(word, name, cmp.Or(value, string(level[key].resolved)), func(flag string) string { return flag })
		case err != nil:
			r.problems = append(r.problems, fmt.Sprintf("%s: %v", word, err))
		default:
			r.given[name], r.flagNames[name] = r.withUnit(name, value), word
		}
	}
}

// sections are the parts of the file that are maps. Each has a function that returns the flag for a key.
var sections = map[string]func(key string) string{
	"client-transport-security": func(key string) string {
		if strings.HasPrefix(key, "allowed-") {
			return "client-cert-" + key
		}
		return key
	},
	"peer-transport-security": func(key string) string {
		if strings.HasPrefix(key, "allowed-") {
			return "peer-cert-" + key
		}
		return "peer-" + key
	},
	"socket-options":   func(key string) string { return "socket-" + key },
	"discovery-config": discoveryFlag,
	"client":           discoveryFlag,
	"secure":           discoveryFlag,
	"auth":             discoveryFlag,
}

// discoveryFlag returns the flag for a key below discovery-config, at any depth.
func discoveryFlag(key string) string {
	if key == "username" {
		return "discovery-user"
	}
	return "discovery-" + key
}

// isEtcdKey reports whether a key of a configuration file is one of etcd's.
func isEtcdKey(key string) bool {
	return sections[key] != nil || slices.ContainsFunc(etcdOnly, func(f unsupported) bool { return f.name == key })
}

// withUnit converts a number in etcd's file to a duration, if the setting is one. The number is in nanoseconds.
func (r *etcdReader) withUnit(name, value string) string {
	if ns, err := strconv.ParseInt(value, 10, 64); err == nil && r.settings[name] == (duration{}).kind() {
		return time.Duration(ns).String()
	}
	return value
}
