package pages

var startScenes = sceneTable{
	"README.md": {
		"install":      `git clone --quiet "$root" okapi; cd okapi`,
		"first-minute": `until grep -q "feature level raised" server.log; do sleep 0.1; done`, // It is a change, too.
	},
	"docs/operating/sizing.md": {
		"stop-single": `packaged "$okapi"; echo okapi:x:0: >>/etc/group; mount -t tmpfs tmpfs /mnt
			for n in 3 2; do on $n; again stop-single; done; on 1`,
		"install-secrets": `secrets=$PWD/okapi-secrets
			for n in 3 2; do on $n; cd "$secrets/n$n"; again install-secrets; done; on 1; cd "$secrets/n1"`,
		"start":   productionUnits,
		"check":   `onEach await; cd "$secrets"`,
		"verify":  `eventually "again verify"`,
		afterPage: productionChecks,
	},
	"docs/operating/troubleshooting.md": {
		"free-quota": `okapi serve --quota-backend-bytes 1MiB
			eventually 'grep -q "feature level raised" server.log' # Until then, compaction frees less.
			fill() { head -c 400000 /dev/zero | etcdctl put key 2>&1; }
			fill; fill; [[ $(fill || true) == *"database space exceeded"* ]]`,
		afterPage: `fill`,
	},
}

// productionUnits writes the config file of sizing.md on each machine, and starts all members but the first. Like the
// real unit, its systemctl reads the environment file.
const productionUnits = `
systemctl() {
	case "$*" in
	"enable okapi") ;;
	"start --no-block okapi") together=yes begin env $(cat /etc/okapi/environment) unshare --mount "$okapi" serve --config-file /etc/okapi/okapi.yaml ;;
	*) fail "unknown: systemctl $*" ;;
	esac
}
for n in 3 2 1; do
	on $n
	sed -n '/^<!--block production-config-->$/,/^\x60\{3\}$/p' "$root/docs/operating/sizing.md" |
		sed "1,2d;\$d;s/^name: n1/name: n$n/;/^listen-/s/10.0.0.1/10.0.0.$n/" >/etc/okapi/okapi.yaml
	[ $n = 1 ] || again start
done`

// productionChecks checks that the cluster of sizing.md admits its clients and no others, and encrypts its backups.
const productionChecks = `
refused() {
	local out
	if out=$("${@:2}" 2>&1) || [[ $out != *"$1"* ]]; then fail "${*:2}: want the error '$1', got: $out"; fi
}
[ "$(okapi member list | grep -c ' voter ')" = 3 ]
unset OKAPI_USER OKAPI_ENDPOINTS
for host in 10.0.0.{1,2,3}; do
	client=(etcdctl --endpoints https://$host:2379 --cacert ca.pem)
	"${client[@]}" --user "app:$(cat app-password)" put /app/key value
	refused "permission denied" "${client[@]}" --user "app:$(cat app-password)" put /other value
	refused "user name is empty" "${client[@]}" get /app/key
	okapi put /znode value --endpoints $host:2281 --cert app.pem --key app-key.pem
	refused certificate "$okapi" get /znode --endpoints $host:2281
	curl --fail --silent http://$host:2381/readyz
done
[ -z "$(ss -Hltn 'sport = 2181')" ]
refused backup-key-file "$okapi" backup verify /mnt/backups/okapi
`
