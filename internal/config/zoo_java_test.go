package config

import "testing"

func TestScriptCommentsAndContinuations(t *testing.T) {
	const flag = "-Dzookeeper.skipACL=yes"
	for script, want := range map[string]bool{
		`JVMFLAGS="-Xmx1g" # ` + flag:                             false,
		"CLIENT_JVMFLAGS=\"-Xmx1g \\\n " + flag + `"`:             false,
		"CLIENT_JVMFLAGS='-Xmx1g\n " + flag + "'":                 false,
		"CLIENT_JVMFLAGS='a\n b' # it's\nJVMFLAGS=" + flag:        true,
		`JVMFLAGS="-Da=\" # ` + flag + `"`:                        true,
		"A=${B#c} JVMFLAGS=" + flag:                               true,
		"JVMFLAGS=\"-Xmx1g \\\n " + flag + `" # fast`:             true,
		"CLIENT_JVMFLAGS=a; JVMFLAGS=" + flag:                     true,
		"CLIENT_JVMFLAGS=" + flag + "\nJVMFLAGS=$CLIENT_JVMFLAGS": true,
	} {
		cfg, err := loadZooKeeper(map[string]string{"zoo.cfg": "dataDir=/d\nclientPort=1\n", "java.env": script})
		if err != nil || cfg.ZooKeeperSkipACL != want {
			t.Errorf("%q: skipACL is %v (%v), want %v", script, cfg.ZooKeeperSkipACL, err, want)
		}
	}
}
