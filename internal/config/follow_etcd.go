package config

const groupFollowEtcd = "Follow an etcd"

func (c *Config) followEtcdRows() []row {
	return []row{
		{"follow-etcd", groupFollowEtcd, "Client URLs of a running etcd whose keys this cluster copies and follows. " +
			"Only a cluster without keys begins to follow.", "", list{&c.FollowEtcd, "URLs"}},
		{"follow-etcd-user", groupFollowEtcd, "User at --follow-etcd, as name or name:password. It needs the role root.", "", secret{&c.FollowEtcdUser}},
		{"follow-etcd-password", groupFollowEtcd, "Password of --follow-etcd-user.", "", secret{&c.FollowEtcdPassword}},
		{"follow-etcd-cacert", groupFollowEtcd, "CAs (PEM) that may sign the certificates of --follow-etcd.",
			"those of this machine", text{&c.FollowEtcdCAFile}},
		{"follow-etcd-cert", groupFollowEtcd, "Certificate (PEM) that this member presents to --follow-etcd.", "", text{&c.FollowEtcdCertFile}},
		{"follow-etcd-key", groupFollowEtcd, "Key (PEM) of --follow-etcd-cert.", "", text{&c.FollowEtcdKeyFile}},
	}
}

// FollowEtcdLogin returns the user and password at FollowEtcd. user is empty if there is none.
func (c *Config) FollowEtcdLogin() (user, password string) {
	return login(c.FollowEtcdUser, c.FollowEtcdPassword)
}

func (v *validator) followEtcd() {
	c := v.config
	for _, raw := range c.FollowEtcd {
		v.problem(isEndpoint(raw), "follow-etcd", "%q: want a client URL, such as https://10.0.0.9:2379", raw)
	}
	v.problem((c.FollowEtcdCertFile == "") == (c.FollowEtcdKeyFile == ""), "follow-etcd-cert", "goes together with --follow-etcd-key: set both or none")
	v.readable("follow-etcd-cacert", "follow-etcd-cert", "follow-etcd-key")
}
