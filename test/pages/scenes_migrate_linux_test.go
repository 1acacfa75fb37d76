package pages

var migrateScenes = sceneTable{
	"docs/operating/in-place.md": {
		"link":            `cp "$okapi" /usr/local/bin/okapi; PATH=/usr/local/bin:$PATH`,
		"etcdutl-restore": `etcdctl snapshot save backup.db`,
		"zookeeper":       `stop; printf 'dataDir=%s/zookeeper\nclientPort=2181\n' "$home" >/etc/zookeeper/conf/zoo.cfg`,
	},
}
