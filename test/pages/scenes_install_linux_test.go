package pages

var installScenes = sceneTable{
	"docs/operating/three-machines.md": {
		"serve": `three; stop`,
		"list":  `unset ETCDCTL_ENDPOINTS`,
	},
	"docs/operating/tls.md": {},
	"docs/operating/users.md": {
		"add-root": `okapi serve`,
	},
	"docs/v2.md": {
		"keys": `okapi serve --enable-v2`,
	},
}
