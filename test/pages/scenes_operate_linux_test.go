package pages

var operateScenes = sceneTable{
	"docs/operating/alerts.md": {
		"endpoint-status": `three; unset ETCDCTL_ENDPOINTS`,
	},
	"docs/operating/automatic-backups.md": {
		"backup-to": `mount -t tmpfs none /mnt`,
		"list":      `okapi put /app/config 8080; until okapi get /app/config --from /mnt/backups/okapi; do sleep 0.5; done`,
	},
	"docs/operating/backup.md": {
		"save":           `okapi serve; etcdctl put a 1; zkCli.sh create /b 2; okapi put /app/config 8080`,
		"admin-server":   `okapi serve --listen-zookeeper-admin 127.0.0.1:8080 --zookeeper-super-digest "super:$(printf super:secret | openssl dgst -sha1 -binary | base64)"`,
		"restore-member": `mkdir n1; cp everything.backup n1; cd n1`,
		"from-etcd": `cd "$home"; stop; machine 4; mkdir -p /var/lib/zookeeper; echo "10.0.0.4 old-etcd" >>/etc/hosts; etcd --listen-client-urls http://10.0.0.4:2379 --advertise-client-urls http://10.0.0.4:2379
			etcdctl put a 1; rm -rf restored.data; unset ETCDCTL_ENDPOINTS`,
		"from-zookeeper": `stop; cp -r "$root/internal/interop/zkfile/testdata/version-2" /var/lib/zookeeper/`,
		"to-zookeeper":   `stop; rm -r okapi.data; okapi serve`, // Access lists protect some of the znodes before.
		"to-etcd":        `stop; okapi serve; etcdctl snapshot save backup.db; stop`,
	},
	"docs/operating/members.md": {
		"list": `export OKAPI_ZOOKEEPER_SUPER_DIGEST=super:$(printf super:secret | openssl dgst -sha1 -binary | base64)
			three; okapi member move-leader n1; (machine 3; stop); until okapi member list | grep 'not heard of'; do sleep 0.2; done`,
		"add":                 `machine 3; okapi serve --config-file okapi.yaml; machine 1`,
		"promote":             `asPrinted 4`,
		"replace":             `machine 3; stop; rm -rf /var/lib/okapi3; machine 1`,
		"promote-replacement": `asPrinted 3`,
	},
}
