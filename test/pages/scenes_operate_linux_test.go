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
		"admin-server":   `cd "$home"; okapi serve --listen-zookeeper-admin 127.0.0.1:8080 --zookeeper-super-digest "super:$(printf super:secret | openssl dgst -sha1 -binary | base64)"`,
		"restore-member": `mkdir n1; cp everything.backup n1; cd n1`,
	},
	"docs/operating/members.md": {
		"list": `export OKAPI_ZOOKEEPER_SUPER_DIGEST=super:$(printf super:secret | openssl dgst -sha1 -binary | base64)
			three; okapi member move-leader n1; (machine 3; stop); until okapi member list | grep 'not heard of'; do sleep 0.2; done`,
		"add":     `machine 3; okapi serve --config-file okapi.yaml; machine 1`,
		"promote": `asPrinted 4`,
	},
	"docs/operating/recovery.md": {
		"set-aside": `mount -t tmpfs none /mnt; export OKAPI_BACKUP_TO=/mnt/backups/first
			packaged "$okapi"; okapi member move-leader n1 --endpoints http://10.0.0.1:2379; store first; on 3; loseDisk`,
		"choose-survivor": `allHave first; store second; allHave second; on 2; loseDisk; on 3; loseDisk; on 1; OKAPI_BACKUP_TO=/mnt/backups/okapi`,
		"add-again":       `on 2`,
		"check-backup": `on 3; again add-again 's/n2/n3/; s/10.0.0.2/10.0.0.3/'; allHave second
			store third; eventually '[ "$(okapi get /app/config --from /mnt/backups/okapi)" = third ]'; onEach loseDisk`,
		"start":   `on 2; again restore; on 3; again restore`,
		"check":   `on 2; again start; on 1; again start; onEach await`,
		afterPage: `allHave third; store fourth; allHave fourth`,
	},
	"docs/operating/upgrading.md": {
		"prepare": `new=$okapi; packaged "$released"; onEach 'ln -s "$new" okapi'
			hasLevel() { okapi member list --json --endpoints http://10.0.0.1:2379 | grep -E "\"level\": ?$1,"; }
			caughtUp() { eventually '[ "$(again wait | grep -c "has everything")" = 2 ]'; }
			eventually 'hasLevel 8'; okapi member move-leader n1 --endpoints http://10.0.0.1:2379; store old`,
		"install": `on 3`,
		"level": `caughtUp; allHave old; on 2; again install; caughtUp; store mixed; hasLevel 8
			on 1; again install; caughtUp; eventually '! hasLevel 8 && okapi status --endpoints http://10.0.0.1:2379'`,
		// A rollback needs a second cluster, whose level has not risen.
		"rollback": `allHave mixed; store new; allHave new; onEach stop
			packaged "$released"; eventually 'hasLevel 8'; on 3; again install; caughtUp; store trial; allHave trial`,
		"restore": `cmp /usr/bin/okapi "$released"; allHave trial; onEach 'stop; mv /var/lib/okapi /var/lib/kept; install okapi /usr/bin/okapi'`,
		afterPage: `for n in 2 3; do on $n; cp ../1/before-upgrade.backup .; again restore; done
			onEach 'systemctl start --no-block okapi'; onEach await; allHave old`,
	},
}
