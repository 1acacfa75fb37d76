package client

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/okapi-kv/okapi/internal/config"
)

// Settings are the endpoints and credentials for members. Each setting is a flag, an environment variable and a line of
// a context.
type Settings struct {
	Endpoints   string `json:"endpoints,omitempty"`
	Authorities string `json:"cacert,omitempty"`
	Cert        string `json:"cert,omitempty"`
	Key         string `json:"key,omitempty"`
	TrustAll    bool   `json:"insecure-skip-tls-verify,omitempty"`
	User        string `json:"user,omitempty"`
	// ZooKeeperUser is the user for the access lists of znodes, as name:password.
	ZooKeeperUser string `json:"zookeeper-user,omitempty"`
}

// The names of the settings.
const (
	endpointsSetting     = "endpoints"
	cacertSetting        = "cacert"
	certSetting          = "cert"
	keySetting           = "key"
	skipVerifySetting    = "insecure-skip-tls-verify"
	userSetting          = "user"
	passwordSetting      = "password"
	zooKeeperUserSetting = "zookeeper-user"
)

// DefaultEndpoint is used if the user has named no endpoint.
const DefaultEndpoint = "http://127.0.0.1:2379"

// AddSettings makes a flag of each setting.
func AddSettings(flags *pflag.FlagSet) {
	flags.String(endpointsSetting, "",
		"Client URLs of members, or host:port, separated by commas. They are tried in turn. Default: "+DefaultEndpoint+", or the server on this machine.")
	flags.String(cacertSetting, "", "CA certificates (PEM) for verifying members. Default: the CAs that this machine trusts.")
	flags.String(certSetting, "", "Client certificate (PEM), for members that require one.")
	flags.String(keySetting, "", "Key (PEM) of --cert.")
	flags.Bool(skipVerifySetting, false, "Do not check the certificates of members: for --auto-tls and tests.")
	flags.String(userSetting, "", "User, as name:password; needed when authentication is on. Without the password, the command asks for it. In "+
		"scripts, put both in "+variable(userSetting)+", which others on this machine cannot see.")
	flags.String(passwordSetting, "", "Password of --user, as in etcdctl.")
	flags.Lookup(passwordSetting).Hidden = true
	flags.String(zooKeeperUserSetting, "", "Digest user for znode ACLs, as name:password, like addauth digest in zkCli.sh.")
}

// source returns a setting from one place, or "" if it is not set there.
type source func(setting string) string

// flagSource returns the settings of the command line.
func flagSource(flags *pflag.FlagSet) source {
	return func(setting string) string {
		if f := flags.Lookup(setting); f != nil && f.Changed {
			return f.Value.String()
		}
		return ""
	}
}

// variable returns the name of the environment variable for a setting.
func variable(setting string) string { return "OKAPI_" + upper(setting) }

func upper(setting string) string { return strings.ToUpper(strings.ReplaceAll(setting, "-", "_")) }

// environment returns the settings from okapi's environment variables, or else from those of etcdctl.
func environment(setting string) string {
	return cmp.Or(os.Getenv(variable(setting)), os.Getenv("ETCDCTL_"+upper(setting)))
}

// NamesCluster returns the environment variable that selects the cluster, and so comes before the current context;
// empty if there is none.
func NamesCluster() string {
	for _, name := range []string{contextVariable, variable(endpointsSetting), "ETCDCTL_" + upper(endpointsSetting)} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// settingsOf takes each setting from the first source that has it.
func settingsOf(sources ...source) (s Settings, err error) {
	first := func(setting string) string {
		for _, from := range sources {
			if text := from(setting); text != "" {
				return text
			}
		}
		return ""
	}
	s = Settings{
		Endpoints: first(endpointsSetting), Authorities: first(cacertSetting), Cert: first(certSetting), Key: first(keySetting), User: first(userSetting),
		ZooKeeperUser: first(zooKeeperUserSetting),
	}
	if password := first(passwordSetting); password != "" && lacksPassword(s.User) {
		s.User += ":" + password
	}
	if text := first(skipVerifySetting); text != "" {
		if s.TrustAll, err = strconv.ParseBool(text); err != nil {
			err = fmt.Errorf("%s %q: want true or false", variable(skipVerifySetting), text)
		}
	}
	return s, cmp.Or(err, checkChroot(s.Endpoints))
}

// checkChroot refuses endpoints as in the connect strings of ZooKeeper clients, where a path after the last server is
// the root for all names. Without this, a command would change another znode than the one that the user means.
func checkChroot(endpoints string) error {
	for one := range strings.SplitSeq(endpoints, ",") {
		one = strings.TrimSpace(one)
		server, path, _ := strings.Cut(one, "/")
		if _, _, err := net.SplitHostPort(server); err == nil && !strings.Contains(one, "://") && path != "" && !strings.HasPrefix(one, "unix") {
			return fmt.Errorf("--endpoints %s: okapi has no root for names: name %s alone, and write /%s in front of the names of znodes", one, server, path)
		}
	}
	return nil
}

// source returns the settings as a source.
func (s *Settings) source() source {
	return func(setting string) string {
		switch setting {
		case endpointsSetting:
			return s.Endpoints
		case cacertSetting:
			return s.Authorities
		case certSetting:
			return s.Cert
		case keySetting:
			return s.Key
		case userSetting:
			return s.User
		case zooKeeperUserSetting:
			return s.ZooKeeperUser
		case skipVerifySetting:
			if s.TrustAll {
				return "true"
			}
		}
		return ""
	}
}

// Changed returns settings after the flags of the command line have replaced some of them. The paths of these flags
// become absolute, because a context is used from any directory.
func Changed(s Settings, flags *pflag.FlagSet) (Settings, error) {
	given, err := settingsOf(flagSource(flags))
	given.mapPaths(func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		absolute, failed := filepath.Abs(ExpandHome(path))
		err = cmp.Or(err, failed)
		return absolute
	})
	if err != nil {
		return s, err
	}
	return settingsOf(given.source(), flagSource(flags), s.source())
}

// ExpandHome is config.ExpandHome for the user of the command.
func ExpandHome(path string) string {
	home, _ := os.UserHomeDir() // Without one, the path stays.
	return config.ExpandHome(path, home)
}

// mapPaths replaces the paths of files and sockets.
func (s *Settings) mapPaths(replace func(path string) string) {
	for _, path := range []*string{&s.Authorities, &s.Cert, &s.Key} {
		if *path != "" {
			*path = replace(*path)
		}
	}
	endpoints := strings.Split(s.Endpoints, ",")
	for i, endpoint := range endpoints {
		endpoint = strings.TrimSpace(endpoint)
		if path, is := config.SocketPath(socketURL(endpoint)); is && strings.HasSuffix(endpoint, path) && !strings.HasPrefix(path, "@") {
			endpoints[i] = strings.TrimSuffix(endpoint, path) + replace(path)
		}
	}
	s.Endpoints = strings.Join(endpoints, ",")
}
