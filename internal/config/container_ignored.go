package config

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// A container uses one source of settings, and ignores the others. If an ignored setting would keep anonymous clients
// out of a port that the server opens, the server does not start.

// ignoredBecause says why a container ignores settings of ZooKeeper, and what to do instead.
type ignoredBecause struct {
	cause string
	// login says how to require a login, and others how to give the other settings.
	login, others string
	// flags are the ignored variables with flags of the JVM.
	flags []string
}

var (
	flagVariables = []string{"SERVER_JVMFLAGS", "JVMFLAGS", "KAFKA_OPTS"}

	besideZooFile = ignoredBecause{
		cause: "only zoo.cfg and JVMFLAGS count", flags: []string{"KAFKA_OPTS"},
		login: "set sessionRequireClientSASLAuth=true there and name a JAAS file", others: "move its flags to JVMFLAGS",
	}
	besideEtcd = ignoredBecause{
		cause: "ZooKeeper's settings are ignored beside etcd's", flags: flagVariables,
		login: "set OKAPI_ZOOKEEPER_ENFORCE_AUTH_SCHEMES=sasl and OKAPI_ZOOKEEPER_JAAS_FILE", others: "use the OKAPI_ZOOKEEPER_… variables",
	}
	withoutZooVariables = ignoredBecause{
		cause: "flags of the JVM count only with a zoo.cfg or a ZOO_… variable", flags: flagVariables,
		login: "set ZOO_MY_ID=1", others: "to replace a ZooKeeper, set ZOO_MY_ID=1",
	}
)

// checkIgnored returns Problems if cfg serves anonymous clients that an ignored setting forbids. It adds warnings about
// ignored flags of the JVM to cfg. file is the path of zoo.cfg, which may not exist.
func (in Container) checkIgnored(cfg *Config, file string, why ignoredBecause) error {
	if len(cfg.ListenZooKeeper)+len(cfg.ListenSecureZooKeeper) == 0 {
		return in.refuseOpenEtcd(cfg)
	}
	variables := Variables(in.Environment)
	if name, allow := in.findRequiredLogin(variables, file); name != "" && len(cfg.ZooKeeperRequiredSchemes) == 0 {
		return Problems{name + ": ZooKeeper clients would need no login, because " + why.cause + ": " + why.login + ", or " + allow}
	}
	for _, name := range why.flags {
		if strings.Contains(variables[name], "-Dzookeeper.") {
			cfg.notes = append(cfg.notes, Note{Setting: name, Reason: "has no effect, because " + why.cause + ": " + why.others, Warning: true})
		}
	}
	return in.refuseOpenEtcd(cfg)
}

// warnOfDataDir adds a warning to cfg if ZooKeeper's settings override the user's OKAPI_DATA_DIR. The data may then be
// outside the volume.
func (in Container) warnOfDataDir(cfg *Config) {
	own := filepath.Clean(cmp.Or(Variables(in.Environment)["OKAPI_DATA_DIR"], cfg.DataDir))
	if cfg.IsZooKeeper() && own != filepath.Clean(cfg.DataDir) && own != filepath.Join(in.Folder, "okapi") {
		cfg.notes = append(cfg.notes, Note{
			Setting: "OKAPI_DATA_DIR",
			Reason:  "is ignored with ZooKeeper's settings, and the data are in " + cfg.DataDir + ": mount a volume there",
			Warning: true,
		})
	}
}

// findRequiredLogin returns the name of a setting in any source that requires a login of ZooKeeper clients, or "".
// allow says how to withdraw it.
func (in Container) findRequiredLogin(variables map[string]string, file string) (name, allow string) {
	allow = "allow that with " + openZooKeeper + "=yes"
	switch {
	case forbidsAnonymous(variables):
		return openZooKeeper, allow
	case !isOff(bare(variables["ZOO_ENABLE_AUTH"])) && isOff(bare(variables[openZooKeeper])):
		return "ZOO_ENABLE_AUTH", allow
	}
	r := zooReader{file: file, readFile: in.ReadFile, given: map[string]written{}}
	maps.Copy(r.given, r.properties(file, ""))
	inFile := r.loginSetting()
	r.takeVariables(variables)
	r.javaProperties(filepath.Dir(file), variables)
	return cmp.Or(inFile, r.loginSetting()), "remove this setting"
}

// loginSetting returns the name of a setting that requires a login, or "".
func (r *zooReader) loginSetting() string {
	for _, key := range []string{"sessionRequireClientSASLAuth", "enforce.auth.enabled"} {
		if !isOff(bare(r.given[key].value)) {
			return r.name(key)
		}
	}
	return ""
}

// refuseOpenEtcd returns Problems if etcd's settings require a password or a certificate of etcd clients, and cfg
// serves them without one. ContainerVariables cannot tell, because ZooKeeper's settings override etcd's.
func (in Container) refuseOpenEtcd(cfg *Config) error {
	if len(cfg.ListenClientURLs) == 0 || cfg.RootPassword != "" {
		return nil
	}
	r := etcdReader{
		settings: settingNames(), environment: Variables(in.Environment), given: map[string]string{},
		translation: translation{flagNames: map[string]string{}},
	}
	if r.readEnvironment(); cfg.IsZooKeeper() && r.given["config-file"] != "" {
		r.readFile(r.given["config-file"], in.ReadFile)
	}
	const ignored, allow = " is ignored with ZooKeeper's settings: ", ", or allow that with " + openEtcd + "=yes"
	if open := r.environment[openEtcd]; isOff(bare(open)) && open+r.given["root-password"] != "" {
		cause := "the password of root" + ignored + "set OKAPI_ROOT_PASSWORD"
		if !cfg.IsZooKeeper() {
			cause = "another setting makes the password of root empty: remove it"
		}
		return Problems{cmp.Or(r.flagNames["root-password"], openEtcd) + ": etcd clients would need no password, because " + cause + allow}
	}
	if !cfg.IsZooKeeper() || (cfg.TrustedCAFile != "" || cfg.ClientCertAuth) && slices.ContainsFunc(cfg.ListenClientURLs, IsSecure) {
		return nil
	}
	for _, flag := range certificateChecks {
		if !strings.HasPrefix(flag, "peer-") && !isOff(bare(r.given[flag])) {
			return Problems{r.flagNames[flag] + ": etcd clients would need no certificate, because it" + ignored +
				"use https in OKAPI_LISTEN_CLIENT_URLS and set OKAPI_CERT_FILE, OKAPI_KEY_FILE and OKAPI_TRUSTED_CA_FILE, or remove this setting"}
		}
	}
	return nil
}
