package config

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Container has what a container gives its server.
type Container struct {
	// Environment has the variables ("NAME=value" each). They may be those of an image of ZooKeeper or etcd.
	Environment []string
	// Host is the host name of the container. Other containers find it by this name.
	Host string
	// Folder is the volume for data. By default, okapi uses the folder "okapi" in it.
	Folder string
	// ReadFile is os.ReadFile.
	ReadFile func(string) ([]byte, error)
}

// zooFiles are the paths of zoo.cfg in images of ZooKeeper. If such a file is mounted, it counts instead of the
// variables.
var zooFiles = []string{"/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg"}

// LoadContainer is Load for a container. It uses the first of these that exists: a mounted zoo.cfg, the variables of
// ZooKeeper's images, those of etcd's images, okapi's own variables. By default the server listens on all interfaces.
//
// left has the data of the ZooKeeper that used this volume before, if okapi has no data there yet.
func LoadContainer(in Container) (cfg Config, left Backup, err error) {
	variables := Variables(in.Environment)
	readFile := in.withNumber(variables, "1")
	file, mounted := in.findZooFile(variables)
	if mounted {
		cfg, left, err = loadFile(file, in.Environment, readFile)
		in.warnOfDataDir(&cfg)
		err = cmp.Or(err, refuseEtcdVolume(in.Folder, cfg), in.checkIgnored(&cfg, file, besideZooFile))
		return cfg, left, err
	}
	given, why := imageVariables(variables), besideEtcd
	switch {
	case slices.ContainsFunc(given, setsZooKeeper):
		cfg, left, err = in.loadZooKeeper(variables, filepath.Dir(file), readFile)
		in.warnOfDataDir(&cfg)
		if err == nil && slices.ContainsFunc(given, setsEtcd) {
			cfg.notes = append(cfg.notes, Note{
				Setting: "ETCD_…",
				Reason:  "is not used beside ZOO_… and ZOOKEEPER_…: to serve etcd clients too, set OKAPI_LISTEN_CLIENT_URLS",
				Warning: true,
			})
		}
		return cfg, left, cmp.Or(err, refuseEtcdVolume(in.Folder, cfg), in.refuseOpenEtcd(&cfg))
	case slices.ContainsFunc(given, setsEtcd):
		listen := cmp.Or(variables["ETCD_LISTEN_CLIENT_URLS"], variables["OKAPI_LISTEN_CLIENT_URLS"], containerClientURL(variables, "ETCD_"))
		cfg, err = LoadEtcd(nil, withDefaults(variables, map[string]string{
			"ETCD_LISTEN_CLIENT_URLS":    listen,
			"ETCD_ADVERTISE_CLIENT_URLS": in.advertise(listen),
			"ETCD_LISTEN_PEER_URLS":      cmp.Or(variables["OKAPI_LISTEN_PEER_URLS"], anyPeerURL),
		}), in.ReadFile)
	default:
		cfg, err = in.load(variables)
		why = withoutZooVariables
		var problems Problems
		for _, name := range given {
			if isAccessSetting(name, "", variables[name]) {
				problems = append(problems, name+": "+unknownAccessSetting(""))
			}
			cfg.notes = append(cfg.notes, Note{Setting: name, Reason: unknownVariable, Warning: true})
		}
		if err == nil && problems != nil {
			err = problems
		}
	}
	if err = cmp.Or(err, in.checkIgnored(&cfg, file, why)); err == nil {
		left, err = UseVolume(in.Folder, &cfg)
	}
	return cfg, left, err
}

// LoadEtcd is LoadContainer for a container whose command has etcd's flags.
func (in Container) LoadEtcd(args []string) (cfg Config, left Backup, err error) {
	cfg, err = LoadEtcd(args, in.Environment, in.ReadFile)
	file, _ := in.findZooFile(Variables(in.Environment))
	if err = cmp.Or(err, in.checkIgnored(&cfg, file, besideEtcd)); err == nil {
		left, err = UseVolume(in.Folder, &cfg)
	}
	return cfg, left, err
}

// LoadZooFile is LoadZooKeeper for a container whose command names the file.
func (in Container) LoadZooFile(file string) (Config, error) {
	variables := Variables(in.Environment)
	cfg, err := LoadZooKeeper(file, in.Environment, in.withNumber(variables, ""))
	in.warnOfDataDir(&cfg)
	err = cmp.Or(err, in.checkIgnored(&cfg, file, besideZooFile))
	return cfg, err
}

// findZooFile returns the path of the mounted zoo.cfg, or the first path where it could be.
func (in Container) findZooFile(variables map[string]string) (file string, mounted bool) {
	files := zooFiles
	if folder := cmp.Or(variables["ZOO_CONF_DIR"], variables["ZOOCFGDIR"]); folder != "" {
		files = []string{filepath.Join(folder, "zoo.cfg")}
	}
	for _, file := range files {
		if _, err := in.ReadFile(file); !errors.Is(err, fs.ErrNotExist) {
			return file, true
		}
	}
	return files[0], false
}

// Where a container listens for etcd clients and other members by default.
const (
	anyClientURL = "http://0.0.0.0:2379"
	anyPeerURL   = "http://0.0.0.0:2380"
)

// containerClientURL returns where a container listens for etcd clients if no variable says so. With a certificate for
// them, the port uses TLS. The names of the variables begin with prefix.
func containerClientURL(variables map[string]string, prefix string) string {
	hasCertificate := variables[prefix+"CERT_FILE"] != "" && variables[prefix+"LISTEN_ZOOKEEPER_SECURE"] == ""
	if hasCertificate || !isOff(bare(variables[prefix+"AUTO_TLS"])) {
		return strings.Replace(anyClientURL, "http:", "https:", 1)
	}
	return anyClientURL
}

// advertise replaces all interfaces in listen URLs by the name of this container.
func (in Container) advertise(listen string) string {
	return strings.ReplaceAll(listen, "//0.0.0.0:", "//"+in.Host+":")
}

// load loads okapi's own variables.
func (in Container) load(variables map[string]string) (Config, error) {
	clientURL := containerClientURL(variables, "OKAPI_")
	defaults := map[string]string{
		"listen-client-urls": clientURL, "advertise-client-urls": in.advertise(cmp.Or(variables["OKAPI_LISTEN_CLIENT_URLS"], clientURL)),
		"listen-peer-urls": anyPeerURL, "initial-advertise-peer-urls": in.advertise(cmp.Or(variables["OKAPI_LISTEN_PEER_URLS"], anyPeerURL)),
		"listen-zookeeper": "0.0.0.0:2181", "listen-zookeeper-admin": "0.0.0.0:8080", "data-dir": filepath.Join(in.Folder, "okapi"),
	}
	if strings.Contains(","+variables["OKAPI_INITIAL_CLUSTER"], ","+in.Host+"=") {
		defaults["name"] = in.Host
	}
	return Load(Inputs{Environment: variables, Defaults: defaults, ReadFile: in.ReadFile})
}

var (
	otherService        = regexp.MustCompile(`_SERVICE_(HOST|PORT)|_PORT_\d+_`)
	otherServiceAddress = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

// imageVariables returns the variables of ZooKeeper's and etcd's images that are set, in order.
func imageVariables(variables map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(variables)), func(name string) bool {
		value := variables[name]
		return !zooVariable(name) && !strings.HasPrefix(name, etcdStart) || value == "" || isOfOtherService(name, bare(value))
	})
}

const (
	etcdStart       = "ETCD_"
	unknownVariable = "sets nothing here: if it is for the server, check its name"
)

// setsEtcd reports whether a variable is a flag of etcd, or the password of root that some images have.
func setsEtcd(name string) bool {
	flag, is := strings.CutPrefix(name, etcdStart)
	r := etcdReader{settings: settingNames()}
	_, known := r.known(strings.ReplaceAll(flag, "_", "-"))
	return is && known
}

// isOfOtherService reports whether Docker or Kubernetes has made the variable for another service, which may be called
// zookeeper or etcd.
func isOfOtherService(name, value string) bool {
	return otherService.MatchString(name) || otherServiceAddress.MatchString(value)
}

// withDefaults returns an environment in which variables that are missing or empty have defaults.
func withDefaults(variables, defaults map[string]string) (environment []string) {
	all := maps.Clone(defaults)
	maps.Copy(all, withValues(variables))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		environment = append(environment, name+"="+all[name])
	}
	return environment
}
