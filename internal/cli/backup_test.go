package cli

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/server"
	"github.com/okapi-kv/okapi/internal/server/boot"
)

// TestCommandsOnKeptBackups runs the commands on backups that a member of feature level 8 has written. These files do
// not change: later releases must read them. /app/config and the key a were "one" and "1" at revision 3, and then
// became "two" and "2".
func TestCommandsOnKeptBackups(t *testing.T) {
	const place, between = "testdata/backups", "2026-12-25T19:23:44Z"
	const third, fifth = "2026-12-25T19:23:42.368Z (revision 3, zxid 0x200000004)", "2026-12-25T19:23:46.455Z (revision 5, zxid 0x200000006)"
	dir := t.TempDir()
	program := Program{OpenBackup: server.OpenBackup, Restore: boot.Restore, Export: boot.Export, ExportEtcd: boot.ExportEtcd}
	zoo := "dataDir=" + filepath.ToSlash(dir) + "\nclientPort=2181\nserver.1=127.0.0.1:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"
	if err := errors.Join(os.WriteFile(dir+"/zoo.cfg", []byte(zoo), 0o600), os.WriteFile(dir+"/myid", []byte("1"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, out, errs string }{
		{"backup list PLACE", "to " + fifth + "\n  snapshots: 1, files: 4", ""},
		{"backup list PLACE -o json", `"revision": 5`, ""},
		{"backup list DIR", "", "has no backups"},
		{"backup verify PLACE", "is intact up to " + fifth, ""},
		{"get /app/config --from PLACE", "two", fifth},
		{"get /app/config --from PLACE --at " + between, "one", third},
		{"get key:a --from PLACE/20261225T192338Z-419374901b4ecb63/ --rev 4", "1", "(revision 4,"},
		{"get key:a --from PLACE --at 2026-12-24", "", "its oldest moment is --at 2026-12-25T19:23:38.532Z"},
		{"snapshot restore PLACE --data-dir DIR/new --zxid 0x200000004", third, ""},
		{"get key:a --from DIR/new", "1", ""},
		{"snapshot restore PLACE --data-dir DIR/three --name a --initial-cluster a=http://127.0.0.1:2380,b=http://b:2380,c=http://c:2380", "restore all 3 members with --at 2026-12-25T19:23:46.455Z,", ""},
		{"zookeeper --import=PLACE DIR/zoo.cfg", "do the same with the same data on all 3 servers", ""}, // It has no --at.
		{"snapshot restore PLACE --data-dir DIR/other --rev 3 --at 1h", "", "want one of --at, --rev and --zxid"},
		{"snapshot restore PLACE --data-dir DIR/other --at 2999-01-01", "", "it has not come yet"},
		{"snapshot restore DIR/new --data-dir DIR/other --rev 3", "", "has only one moment"},
		{"snapshot export PLACE DIR/zookeeper --at " + between, third, ""},
		{"get /app/config --from DIR/zookeeper", "one", ""},
		{"snapshot export PLACE DIR/etcd.db --etcd --rev 3", third, ""},
		{"snapshot restore DIR/etcd.db --data-dir DIR/from-etcd", "1 keys and 0 leases at revision 3", ""},
		{"snapshot export PLACE DIR/etcd.db --etcd", "", "exists: name a new file"},
	} {
		var out, errs bytes.Buffer
		line := strings.NewReplacer("PLACE", place, "DIR", filepath.ToSlash(dir)).Replace(c.line)
		status := Main(strings.Fields(line), &out, &errs, program)
		if !strings.Contains(out.String(), c.out) || !strings.Contains(errs.String(), c.errs) || (status == 0) != (c.out != "") {
			t.Errorf("okapi %s: status %d, %q and %q; want %q and %q", c.line, status, &out, &errs, c.out, c.errs)
		}
	}
}
