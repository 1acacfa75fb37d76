package config

import "strings"

func (c *Config) serviceRows() []row {
	return []row{{
		"service-roots", groupDNS, "Znodes and key prefixes in which registered services count for lists and DNS, such as /services,key:svc/.",
		"anywhere", list{&c.ServiceRoots, "names"},
	}}
}

func (v *validator) services() {
	c := v.config
	for _, root := range c.ServiceRoots {
		key, isKey := strings.CutPrefix(root, "key:")
		v.problem(isKey || strings.HasPrefix(root, "/"), "service-roots", "%q: write /PATH for a znode, or key:PREFIX for keys", root)
		path, isInTree := strings.CutPrefix(key, c.TreePrefix+"/")
		v.problem(!isKey || !isInTree || c.TreePrefix == "", "service-roots", "%q: these keys are znodes, so write /%s", root, path)
	}
}
