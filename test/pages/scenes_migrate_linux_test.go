package pages

// followWithThree makes the next okapi command, which a guide shows for n1, start all three members.
const followWithThree = `usual=$(declare -f okapi)
	okapi() {
		local n line="$*"
		for n in 1 2 3; do
			machine $n
			together=yes begin "$okapi" $(sed -E "s/--name n1/--name n$n/; s# (http://)?10.0.0.1:# \110.0.0.$n:#g; s#/var/lib/okapi#&$n#" <<<"$line")
		done
		eval "$usual"
	}`

const (
	awaitEqual   = `machine 1; await; until okapi follow status | grep -w equal; do sleep 0.2; done`
	stopMachines = `for n in 1 2 3 4; do machine $n; stop; done; cd "$home"; unset ETCDCTL_ENDPOINTS; `
	startOldEtcd = `machine 4; etcd --listen-client-urls http://10.0.0.4:2379 --advertise-client-urls http://10.0.0.4:2379; etcdctl put a 1; `
)

// The guides' blocks in the language "bash" need systemd or Kubernetes. deploy/packages runs those for systemd.
var migrateScenes = sceneTable{
	"docs/data-model.md": {
		"both": `okapi serve`,
	},
	"docs/moving-etcd.md": {
		"check":           startOldEtcd + `echo "10.0.0.4 e1 e2 e3 old-etcd" >>/etc/hosts`,
		"follow":          followWithThree,
		"status":          awaitEqual,
		"link":            stopMachines + `cp "$okapi" /usr/local/bin/okapi; withRealEtcd=$PATH; PATH=/usr/local/bin:$PATH`,
		"etcdutl-restore": `etcdctl --endpoints http://10.0.0.1:2379 snapshot save backup.db`,
		"from-etcd":       `stop; PATH=$withRealEtcd; ` + startOldEtcd + `unset ETCDCTL_ENDPOINTS`,
		"to-etcd":         `stop; okapi serve; etcdctl snapshot save backup.db; stop`,
	},
	"docs/moving-zookeeper.md": {
		"check": `machine 4; echo "10.0.0.4 zk1 zk2 zk3" >>/etc/hosts; echo 1 >myid
			printf '%s\n' "dataDir=$PWD" tickTime=2000 initLimit=10 syncLimit=5 standaloneEnabled=false admin.enableServer=false \
				'server.1=10.0.0.4:2888:3888;10.0.0.4:2181' >zoo.cfg
			together=yes begin java -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain "$PWD/zoo.cfg"
			until okapi ls / --endpoints 10.0.0.4:2181; do sleep 0.5; done`,
		"follow":         "PASSWORD=secret; " + followWithThree,
		"status":         awaitEqual,
		"zookeeper":      stopMachines + `unset OKAPI_ROOT_PASSWORD OKAPI_USER; printf 'dataDir=%s/zookeeper\nclientPort=2181\n' "$home" >/etc/zookeeper/conf/zoo.cfg`,
		"from-zookeeper": `stop; mkdir -p /var/lib/zookeeper; cp -r "$root/internal/interop/zkfile/testdata/version-2" /var/lib/zookeeper/`,
		"to-zookeeper":   `stop; rm -r okapi.data; okapi serve`, // ACLs protect some of the imported znodes.
	},
}
