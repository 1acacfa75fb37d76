package bench

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLoneWriteBytes prints how much log a write of 16 bytes takes that shares its sync with no other one.
func TestLoneWriteBytes(t *testing.T) {
	wanted(t)
	const writes = 5000
	binary := build(t)
	for _, who := range []*contestant{startOkapi(t, binary, true), startPeer(t, buildEtcd(t)), startEnsemble(t, patientZooKeeper)} {
		m, workload := who.members[0], "put --endpoints "+who.members[0].client
		if who.zooKeeper {
			workload = "set --zookeeper " + m.zooKeeper
		}
		before, writer := usedLogBytes(t, m.dir), &member{t: t}
		writer.start(binary, strings.Fields(fmt.Sprint("bench ", workload, " --keys 10 --value-size 16 --callers 1 --connections 1 --time 10m --warm-up 0s --keep --requests ", writes))...)
		if err := writer.cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		t.Logf("quiet: a lone write takes %d bytes in the log of %s", (usedLogBytes(t, m.dir)-before)/writes, who.name)
	}
}

// usedLogBytes returns the size of the write-ahead logs in a directory, without what is only preallocated.
func usedLogBytes(t *testing.T, dir string) (sum int) {
	err := filepath.WalkDir(dir, func(name string, file fs.DirEntry, err error) error {
		if err != nil || filepath.Base(filepath.Dir(name)) != "wal" && !strings.HasPrefix(file.Name(), "log.") {
			return err
		}
		content, err := os.ReadFile(name)
		sum += len(bytes.TrimRight(content, "\x00"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}
