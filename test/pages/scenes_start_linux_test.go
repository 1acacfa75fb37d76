package pages

var startScenes = sceneTable{
	"README.md": {
		"install":      `git clone --quiet "$root" okapi; cd okapi`,
		"first-minute": `until grep -q "feature level raised" server.log; do sleep 0.1; done`, // It is a change, too.
	},
}
