package boot

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/core/state"
	"github.com/okapi-kv/okapi/internal/interop/etcdfile"
	"github.com/okapi-kv/okapi/internal/replica"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/server/join"
)

// createRestored makes a data directory with the state m. Its cluster is founded at the first start. id has the derived
// cluster id.
func createRestored(d cluster.Directory, id cluster.Identity, m *state.Machine, origin cluster.Origin) error {
	return d.CreateWith(id, func() error {
		if err := replica.Restore(d.FS, d.Path, m); err != nil {
			return err
		}
		return errors.Join(d.SaveOrigin(origin), d.SaveAcceptor(id.RestoredAcceptor()))
	})
}

// replaceData replaces the data of this member by a state with the identity id and m.origin. It returns the path of the
// former data.
func (m *startingMember) replaceData(machine *state.Machine, id cluster.Identity) (former string, err error) {
	m.Origin.Revision = machine.View().Revision()
	return m.Directory.Replace(func(next cluster.Directory) error { return createRestored(next, id, machine, m.Origin) })
}

// ImportedData returns what this member has imported.
func (m *Member) ImportedData() (d join.ImportedData) {
	if note, imported := readImportNote(m.Directory.Path); imported && note.importedZxid != unknownZxid {
		d = join.ImportedData{Zxid: fmt.Sprintf("zxid %#x", note.importedZxid), Folders: m.DataFolders()}
	}
	return d
}

// DataFolders returns the folders to move away before this member can begin without data: its own, and those of the
// etcd or ZooKeeper that it replaces. If only these are left, a start asks to import them again.
func (m *Member) DataFolders() []string {
	all := []string{m.Directory.Path}
	if dir := config.EtcdDir(m.Directory.Path); dir != "" && etcdfile.IsDirectory(dir) {
		all[0] = filepath.Join(dir, "member")
	}
	note, _ := readImportNote(m.Directory.Path)
	for _, dir := range note.dirs(m.Directory.Path, m.Config.ReplacedZooKeeper()) {
		all = append(all, filepath.Join(dir, "version-2"))
	}
	return all
}

// foundRestored gives restored data the cluster id on which their members agree.
func (m *startingMember) foundRestored(ctx context.Context) error {
	members, err := replica.ReadMembers(m.Directory.FS, m.Directory.Path)
	if err != nil {
		return err
	}
	agreed, err := join.FoundRestored(ctx, m.joinOptions(), join.Restored{
		Identity:  m.Identity,
		Members:   members.Members,
		Lock:      m.lock,
		TakenOver: m.Origin.Kind == cluster.OriginTakenOver,
		Imported:  m.ImportedData(),
	})
	if err != nil {
		return err
	}
	m.Identity, err = m.Directory.SetClusterID(m.Identity, agreed)
	return err
}
