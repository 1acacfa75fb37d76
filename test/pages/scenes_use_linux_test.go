package pages

var useScenes = sceneTable{
	"docs/api.md": {
		"first-requests": `okapi serve`,
	},
	"docs/consul.md": {
		afterPage: `curl '127.0.0.1:8500/v1/health/service/web?passing' | grep 10.0.0.5 || fail "not passing"
			[ "$(dig @127.0.0.1 -p 8600 +short web.service.consul)" = 10.0.0.5 ] || fail "not in DNS"
			[ "$(okapi get key:consul/web/debug)" = true ] || fail "not stored"`,
	},
	"docs/eureka.md": {
		afterPage: `okapi services -o json | grep draining || fail "not drained"`,
	},
	"docs/history.md": {
		"log":    `okapi serve; okapi put /app/config good; okapi put /app/config bad`,
		"diff":   `CHANGE=$(okapi log /app/config | awk 'NR == 2 { print $3 }')`,
		"forget": `[ "$(okapi get /app/config)" = good ] || fail "not restored"; okapi put /app/password secret`,
	},
	"docs/nacos.md": {
		afterPage: `okapi services -o json | grep draining || fail "not drained"`,
	},
	"docs/tool.md": {
		"contexts": `three; export XDG_CONFIG_HOME=$home; unset ETCDCTL_ENDPOINTS`,
		"tag":      `type jq || jq() { sed -n 's/.*"tag": *"\([^"]*\)".*/\1/p'; }`, // Not every machine has jq.
	},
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
