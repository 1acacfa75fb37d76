package tool

import (
	"strings"
	"testing"
)

// TestUsersAndRoles: the commands do what those of etcdctl do, with the same arguments. Who shuts somebody out has to
// confirm it.
func TestUsersAndRoles(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	tell(t, endpoint, []story{
		{"auth status", "off: all etcd clients may do everything\n"},
		{"auth enable", "error: this will refuse all etcd clients that do not log in, from now on, in the cluster at " + endpoint + ": add --yes"},
		{"auth enable --yes", "error: there is no user root, who can turn authentication off again. Add it first: okapi user add root --endpoints="},
		{"user add ann", "error: there is no password"},
		{"user add ann:secret", "added the user ann\n"},
		{"user add ann:secret", "error: there is a user with this name already"},
		{"user add root:secret", "added the user root\n"},
		{"auth enable --yes", "authentication is on…"},
		{"auth disable --yes", "error: authentication is on: give --user name:password"},
		{"auth disable --yes --user root:wrong", "error: the name or the password in --user is wrong"},
		{"auth disable --yes --user root:secret", "authentication is off\n"},
		{"role add app", "added the role app\n"},
		{"role grant-permission app readwrite /app/ --prefix", "the role app has the permission now\n"},
		{"role grant-permission app read key:a c", "the role app has the permission now\n"},
		{"role grant-permission app see key:a", "error: \"see\": want read, write or readwrite"},
		{"role grant-permission app write  --from-key", "the role app has the permission now\n"},
		{"role grant-permission app write ", "error: the key is empty: if you mean all keys, add --prefix"},
		{"role grant-permission app write a b --prefix", "error: write only one of END, --prefix and --from-key"},
		{"role get app", "MAY        KEYS\nwrite      all keys\nreadwrite  all that begin with key:/app/\nread       from key:a to before key:c\n"},
		{"user grant-role ann app", "the user ann has the role app now\n"},
		{"user grant-role ann none", "error: there is no role with this name"},
		{"user list", "USER  ROLES\nann   app\nroot  root\n"},
		{"user get ann -o json", "{\n  \"name\": \"ann\",\n  \"roles\": [\n    \"app\"\n  ]\n}\n"},
		{"user get", "error: okapi user get takes USER, but got 0 arguments"},
		{"role revoke-permission app /app/ --prefix --yes", "the role app does not have the permission any more\n"},
		{"role revoke-permission app /app/ --prefix --yes", "error: the role has no permission for exactly these keys"},
		{"user revoke-role ann app --yes", "the user ann does not have the role app any more\n"},
		{"user delete ann", "error: this will remove the user ann, who cannot log in any more, in the cluster at "},
		{"user delete ann --yes", "removed the user ann\n"},
		{"role delete app --yes", "removed the role app\n"},
		{"role list", "ROLE  MAY  KEYS\n"},
	})
}

// TestPasswordFromInput: a script writes the password to standard input, as for etcdctl with --interactive=false.
func TestPasswordFromInput(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t)
	var out strings.Builder
	for _, line := range []string{"user add root", "user add ann --interactive=false", "user passwd ann", "auth enable --yes"} {
		if err := (streams{in: strings.NewReader("se cret\nmore"), out: &out}).okapi(t.Context(), endpoint, strings.Fields(line)...); err != nil {
			t.Errorf("okapi %s: %v", line, err)
		}
	}
	for _, name := range []string{"root", "ann"} {
		if _, err := okapi(t, endpoint, "user", "get", name, "--user", name+":se cret"); err != nil {
			t.Errorf("%s cannot log in with the password: %v", name, err)
		}
	}
}

// TestCompactAndAlarms: compaction says what it forgets, and refuses a revision that does not exist yet.
func TestCompactAndAlarms(t *testing.T) {
	t.Parallel()
	endpoint := serveMember(t, "history=0")
	tell(t, endpoint, []story{
		{"put key:a 1", "created key:a\n"},
		{"put key:a 2", "changed key:a\n"},
		{"compact 9", "error: revision 9 has not been reached yet: the newest is 3"},
		{"compact -o json", "error: okapi compact takes REVISION, but got 0 arguments"},
		{"compact 3", "error: this will forget all that keys were before revision 3 (the newest is 3): clients cannot read that any more, and at an etcd no undo can, but backups and an okapi's history on disk keep it, in the cluster at "},
		{"compact 3 --yes", "forgot the history of keys before revision 3\n"},
		{"compaction 3 --yes", "error: this revision was compacted already"},
		{"get key:a --rev 2", "error: "},
		{"alarm list", "MEMBER  ALARM\n"},
		{"alarm disarm", "ended 0 alarms\n"},
		{"defrag now", "error: okapi defrag takes no arguments"},
		{"defrag", "MEMBER   BEFORE  AFTER…"},
	})
}

// TestUsersAtSocket: the user of the server manages users without a login. So root can let itself in again, also on a
// server without a port for etcd clients.
func TestUsersAtSocket(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"listen-client-urls=", "listen-zookeeper=127.0.0.1:0"}} {
		dir := shortTempDir(t)
		serveMember(t, append(flags, "data-dir="+dir)...)
		endpoint := "unix://" + dir + "/okapi.sock"
		tell(t, endpoint, []story{
			{"user add root:forgotten", "added the user root\n"},
			{"auth enable --yes", "authentication is on…"},
			{"user passwd root", "error: there is no password"},
			{"user list", "USER  ROLES\nroot  root\n"},
			{"auth disable --yes", "authentication is off\n"},
			{"compact 1 --yes", "forgot the history of keys before revision 1\n"},
		})
	}
}
