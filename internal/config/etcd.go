package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrVersion is the error of LoadEtcd for the flag --version, as flag.ErrHelp is for --help.
var ErrVersion = errors.New("the version is wanted")

// LoadEtcd is Load for a server that is started like an etcd 3.7. It reads etcd's flags, with one dash or two, and its
// variables in the environment ("NAME=value" each). If there is a configuration file, only the file counts.
//
// Settings that etcd does not have come from okapi's own flags and variables, and are off by default. So there is no
// port for ZooKeeper clients, and no key is a znode unless --enable-v2 is set.
//
// A setting that okapi cannot fulfil is a problem that says what to do instead. One that makes no difference here is a
// note.
func LoadEtcd(args, environment []string, readFile func(string) ([]byte, error)) (Config, error) {
	r := etcdReader{settings: settingNames(), environment: Variables(environment), translation: translation{flagNames: map[string]string{}}}
	if err := r.readArguments(args); err != nil {
		return Config{}, err
	}
	name := r.given["config-file"]
	if name == "" {
		name = r.environment["ETCD_CONFIG_FILE"]
	}
	r.readEnvironment()
	ignoredDir := ""
	if name != "" {
		ignoredDir = r.given["data-dir"]
		dropped := r.dropBesideFile()
		r.readFile(name, readFile)
		r.refuseLostChecks(dropped)
	}
	r.translate()
	prefix := ""
	if on, _ := strconv.ParseBool(r.flags["enable-v2"]); on {
		prefix = Default().TreePrefix // The files of the version 2 API are znodes, and need keys too.
	}
	cfg, err := r.load(r.environment, map[string]string{
		"data-dir": r.defaultDataDir(), "initial-cluster-token": "etcd-cluster",
		"listen-client-urls": defaultClientURL, "listen-peer-urls": "http://localhost:2380", "initial-advertise-peer-urls": "http://localhost:2380",
		"listen-zookeeper": "", "tree-prefix": prefix, "log-format": "json", "strict-reconfig-check": "true",
	}, readFile)
	cfg.namedByEtcd = cfg.sources["data-dir"] != FromEnv // OKAPI_DATA_DIR is no setting of etcd.
	cfg.webURLs = split(r.given["listen-client-http-urls"])
	if err == nil {
		err = refuseIgnoredData(ignoredDir, cfg.DataDir)
	}
	return cfg, err
}

// defaultClientURL is where an etcd listens for clients by default.
const defaultClientURL = "http://localhost:2379"

// etcdReader collects the settings for an etcd, by flag.
type etcdReader struct {
	settings    map[string]string // the kinds of okapi's own settings, by flag
	environment map[string]string
	given       map[string]string
	texts       fileTexts
	translation
}

// settingNames returns the kind of each setting by its flag.
func settingNames() map[string]string {
	out := map[string]string{}
	var c Config
	for _, r := range c.rows() {
		out[r.flag] = r.value.kind()
	}
	return out
}

// experimental is how the names of some flags began before etcd 3.6 or 3.7.
const experimental = "experimental-"

// imageFile is how variables of Bitnami's image begin that it writes into a configuration file.
const imageFile = "cfg-"

// known returns the present name of a flag, and whether there is such a flag.
func (r *etcdReader) known(name string) (string, bool) {
	name = strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(name), imageFile), experimental)
	_, setting := r.settings[name]
	return name, setting || slices.ContainsFunc(etcdOnly, func(f unsupported) bool { return f.name == name })
}

// handleUnknown notes a name that etcd does not know. If a known name is similar, the note is a warning, because the
// operator most likely meant that one. If the setting would limit access, it is a problem.
func (r *etcdReader) handleUnknown(word, name, value string, written func(flag string) string) {
	flags := map[string]bool{}
	for flag := range r.settings {
		flags[flag] = true
	}
	for _, f := range etcdOnly {
		flags[f.name] = true
	}
	meant := suggestion(name, flags, written)
	if isAccessSetting(name, Nearest(name, slices.Sorted(maps.Keys(flags))), value) {
		r.problems = append(r.problems, word+": "+unknownAccessSetting(meant))
		return
	}
	r.notes = append(r.notes, Note{Setting: word, Reason: "is not a setting of etcd" + meant, Warning: meant != ""})
}

// translate sets okapi's flags, and notes or refuses the settings that okapi does not have.
func (r *etcdReader) translate() {
	r.rename()
	r.flags = map[string]string{}
	for name, value := range r.given {
		if _, ok := r.settings[name]; ok {
			r.flags[name] = r.inDigits(name, value)
		}
	}
	delete(r.flags, "config-file")
	r.tokenTTL()
	r.peerCertificates()
	r.unused = map[string]string{}
	for _, f := range etcdOnly {
		value, given := r.given[f.name]
		if !given {
			continue
		}
		r.handleUnsupported(f, cmp.Or(r.flagNames[f.name], "--"+f.name), value)
		switch f.name {
		case "discovery": // It is a URL, and everyone who has it can join.
			value = secret{&value}.String()
		case "v2-deprecation":
			value = "write-only" // etcd enforces this value too.
		}
		r.unused[f.name] = value
	}
}

// rename replaces old flags of etcd by those that have their meaning today.
func (r *etcdReader) rename() {
	for _, name := range []string{"listen-client-urls", "listen-peer-urls", "initial-advertise-peer-urls", "advertise-client-urls"} {
		if r.given[name] == "" { // As in etcd, the default counts.
			delete(r.given, name)
		}
	}
	if outputs := r.given["log-output"]; outputs != "" && r.given["log-outputs"] == "" {
		r.given["log-outputs"] = outputs
	}
	if on, _ := strconv.ParseBool(r.given["debug"]); on && r.given["log-level"] == "" {
		r.given["log-level"] = "debug"
	}
	if more := r.given["listen-client-http-urls"]; more != "" {
		clients := cmp.Or(r.given["listen-client-urls"], defaultClientURL)
		if r.given["advertise-client-urls"] == "" {
			r.given["advertise-client-urls"] = clients
		}
		r.given["listen-client-urls"] = clients + "," + more
	}
}

// peerCertificates refuses --peer-client-cert-auth if members have TLS, but no authority that they trust. In etcd, the
// authorities of the machine count then, or none with --peer-auto-tls.
func (r *etcdReader) peerCertificates() {
	const flag = "peer-client-cert-auth"
	if !isOff(r.given[flag]) && r.flags["peer-trusted-ca-file"] == "" && slices.ContainsFunc(split(r.flags["listen-peer-urls"]), IsSecure) {
		r.problems = append(r.problems, cmp.Or(r.flagNames[flag], "--"+flag)+": needs --peer-trusted-ca-file: "+
			"without it, members do not check certificates, and anyone who reaches the peer port can pose as a member")
	}
}

// inDigits writes a number in the form that okapi reads. etcd also accepts the forms of Go's source, such as 0x10 and
// 10_000.
func (r *etcdReader) inDigits(name, value string) string {
	if kind := r.settings[name]; takesText(name) || kind == (text{}).kind() || kind == (duration{}).kind() || kind == KindToggle {
		return value
	}
	if n, err := strconv.ParseInt(value, 0, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	return value
}

// tokenTTL sets the TTL of okapi's own tokens to the one that etcd's flag has for JWTs.
func (r *etcdReader) tokenTTL() {
	options, signed := strings.CutPrefix(r.given["auth-token"], "jwt")
	if !signed {
		return
	}
	name := cmp.Or(r.flagNames["auth-token"], "--auth-token")
	for option := range strings.SplitSeq(options, ",") {
		text, is := strings.CutPrefix(option, "ttl=")
		if !is {
			continue
		}
		ttl, err := time.ParseDuration(text)
		if err != nil || ttl <= 0 {
			r.problems = append(r.problems, fmt.Sprintf("%s: ttl=%s: want a duration, such as ttl=10m", name, text))
			continue
		}
		r.flags["auth-token-ttl"] = strconv.FormatFloat(math.Ceil(ttl.Seconds()), 'f', 0, 64)
	}
}
