# Prepares the shell for the commands of a page, which has its own network and mounts, and the programs. Each folder is
# a machine, and its server runs in the background.
set -eE -o pipefail
declare -A servers blocks

fail() {
	echo "FAILED: $*"
	for log in "$home"/*/server.log "$home"/server.log; do
		if [ -e "$log" ]; then echo "--- $log" && tail -n 15 "$log"; fi
	done
	exit 1
}
trap 'fail "the last command ended with status $?: $BASH_COMMAND"' ERR

# begin PROGRAM...: stop the server of this folder, start another one, and wait until it serves. If $together is set, it
# does not wait.
begin() {
	stop
	: >server.log
	setsid "$@" >>server.log 2>&1 </dev/null &
	servers[$PWD]=$!
	# Until it has its own mounts, "on" would give it those of another machine.
	while [[ $* == *"unshare --mount"* && -e /proc/$!/exe && $(cat /proc/$!/comm) != okapi ]]; do sleep 0.01; done
	[ -n "${together:-}" ] || await
}

# stop: stop the server of this folder.
stop() {
	local pid=${servers[$PWD]:-}
	unset "servers[$PWD]"
	[ -n "$pid" ] || return 0
	kill -TERM -- "-$pid" 2>/dev/null || true
	wait "$pid" 2>/dev/null || true
}

# await: wait until the server of this folder serves.
await() {
	for _ in $(seq 600); do
		if grep -q 'ready to serve client requests' server.log; then return 0; fi
		kill -0 "${servers[$PWD]}" 2>/dev/null || fail "the server ended"
		sleep 0.1
	done
	fail "the server does not serve"
}

okapi() {
	case $1 in
	serve | zookeeper | etcd) begin "$okapi" "$@" ;;
	*) "$okapi" "$@" | tee "$home/printed" ;;
	esac
}

./okapi() { okapi "$@"; } # as the README has it

# asPrinted N: start a server on a machine with the command that okapi has just printed, and other necessary flags.
asPrinted() {
	local line
	line=$(sed -n '/^  okapi serve/,/[^\\]$/p' "$home/printed")
	machine "$1"
	together=yes
	eval "$line --data-dir /var/lib/okapi$1 --listen-peer-urls http://10.0.0.$1:2380 --listen-client-urls http://10.0.0.$1:2379 --advertise-client-urls http://10.0.0.$1:2379 --listen-zookeeper 10.0.0.$1:2181"
	together=
	machine 1
}
etcd() { begin "$(type -P etcd)" "$@"; }
go() {
	case "$*" in
	"test ./...") ;; # this is running in one of these tests
	run*serve) begin "$(type -P go)" "$@" ;;
	*) command go "$@" ;;
	esac
}
nc() { # not every machine has it
	exec 9<>"/dev/tcp/$1/$2"
	cat >&9
	cat <&9
	exec 9>&-
}

# printed COMMAND: run a command whose output the page shows. The output must have the lines of standard input. Ids and
# dates may differ, and "..." stands for other lines.
printed() {
	local out line
	out=$(eval "$1" 2>&1 | alike) || fail "$1: $out"
	while IFS= read -r line; do
		[[ $out == *"$line"* ]] || fail "$1 printed
$out
and the page shows
$line"
	done < <(alike)
}
alike() { sed -E 's/[0-9a-f]{14,16}/ID/g; s/[0-9]{4}(-[0-9]{2}){2} [0-9:]{8}/TIME/g; s/history-id [0-9a-f]{6}/history-id ID/; s/built on .*//; s/[[:blank:]]+/ /g; s/ $//; /^(\.\.\.|…)$/d'; }

# machine N: go to the folder of a machine.
machine() {
	mkdir -p "$home/$1"
	cd "$home/$1"
	export ETCDCTL_ENDPOINTS=http://10.0.0.$1:2379
}

# configOf N: print the config file that docs/operating/three-machines.md has for a machine.
configOf() {
	sed -n '/^<!--block config-file-->$/,/^```$/p' "$root/docs/operating/three-machines.md" | sed "1,2d;\$d;s/^name: n1/name: n$1/;/^initial-cluster/!s/10.0.0.1/10.0.0.$1/"
}

# three: start a cluster as docs/operating/three-machines.md says.
three() {
	local n
	for n in 1 2 3; do
		machine "$n"
		configOf "$n" | sed "s#/var/lib/okapi#&$n#" >okapi.yaml
		together=yes
		okapi serve --config-file okapi.yaml
		together=
	done
	for n in 1 2 3; do
		machine "$n"
		await
	done
	machine 1
}

# again NAME [SCRIPT]: run an earlier block of the page again, as changed by a sed script.
again() { eval "$(sed "${2:-}" <<<"${blocks[$1]:?}")"; }

# eventually COMMAND: repeat a command until it succeeds.
eventually() {
	for _ in $(seq 300); do
		if eval "$1"; then return 0; fi
		sleep 0.2
	done
	fail "never succeeded: $1"
}

# packaged BINARY: start a new cluster on three machines that have the paths of the Linux packages. Use "on" to go to
# one. A function stands in for systemctl; deploy/packages tests the real unit.
packaged() {
	local n
	disks=$(mktemp -d -p "$layers")
	if [ ! -e "$layers/bin" ]; then
		mkdir -p "$layers/bin" /etc/okapi
		mount --bind /usr/bin "$layers/bin"
		echo 'okapi:x:0:0::/:/bin/false' >>/etc/passwd
	fi
	okapi=/usr/bin/okapi
	systemctl() {
		local server=(unshare --mount "$okapi" serve --config-file /etc/okapi/okapi.yaml) # It keeps its machine's mounts.
		case "$*" in
		"stop okapi") stop ;;
		"start okapi" | "restart okapi") begin "${server[@]}" ;;
		"start --no-block okapi") together=yes begin "${server[@]}" ;;
		*) fail "unknown: systemctl $*" ;;
		esac
	}
	for n in 1 2 3; do
		mkdir -p "$disks/$n"/{bin,upper,work,etc,lib}
		mount -t overlay overlay -o "lowerdir=$layers/bin,upperdir=$disks/$n/upper,workdir=$disks/$n/work" "$disks/$n/bin"
		on "$n"
		install "$1" "$okapi"
		configOf "$n" >/etc/okapi/okapi.yaml
		systemctl start --no-block okapi
	done
	onEach await
}

# on N: go to a machine of "packaged".
on() {
	machine "$1"
	unset ETCDCTL_ENDPOINTS
	mount --bind "$disks/$1/bin" /usr/bin
	mount --bind "$disks/$1/etc" /etc/okapi
	mount --bind "$disks/$1/lib" /var/lib
}

# onEach COMMAND: run a command on each machine of "packaged", whose number is $n. It ends on the first one.
onEach() {
	local n
	for n in 3 2 1; do
		on "$n"
		eval "$1"
	done
}

# loseDisk: kill the server of this machine of "packaged", and empty its data directory.
loseDisk() {
	kill -KILL "${servers[$PWD]}"
	stop
	rm -r /var/lib/okapi/*
}

# store VALUE: write a value to a key and to a znode.
store() {
	etcdctl --endpoints http://10.0.0.1:2379 put key "$1"
	okapi put /app/config "$1" --endpoints http://10.0.0.1:2379
}

# allHave VALUE: check that there are three voters, and that each has what "store" wrote.
allHave() {
	local url
	for url in http://10.0.0.{1,2,3}:2379; do
		[ "$(etcdctl --endpoints "$url" get key --print-value-only)" = "$1" ] || fail "the key at $url is not $1"
		[ "$(okapi get /app/config --endpoints "$url")" = "$1" ] || fail "the znode at $url is not $1"
		[ "$(okapi member list --endpoints "$url" | grep -c ' voter ')" = 3 ] || fail "$url does not list three voters"
	done
}

ip link set lo up
for address in 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.1.2; do ip address add "$address/32" dev lo; done
layers=$(mktemp -d)
mount -t tmpfs tmpfs "$layers"
for folder in /etc /var/lib /usr/local/bin; do # so that the commands can write there
	mkdir -p "$layers$folder/upper" "$layers$folder/work"
	mount -t overlay overlay -o "lowerdir=$folder,upperdir=$layers$folder/upper,workdir=$layers$folder/work" "$folder"
done
export HOME=$home
cd "$home"
