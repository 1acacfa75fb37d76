package pages

var useScenes = sceneTable{
	"docs/operating/four-letter-words.md": {
		"srvr": `okapi serve`,
	},
	"docs/operating/monitoring.md": {
		"endpoint-status": `three`,
	},
	"docs/operating/on-call.md": {
		"monitor": `okapi serve; okapi user add ann:secret`,
	},
}
