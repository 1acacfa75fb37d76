package boot

import (
	"fmt"
	"io"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// Repair makes a member trust the rest of its log after the end was cut off. The member must not run. It implements
// cli.Program.Repair.
func Repair(directory string, out io.Writer) error {
	m, err := openMember(config.FindDataFolder(directory), vfs.OS())
	if err != nil {
		return err
	}
	defer m.close()
	cut := m.Disk.Cut
	if cut == nil {
		fmt.Fprintf(out, "the log in %s needs no repair: nothing was changed\n", directory)
		return nil
	}
	if err := m.loadCommitted(); err != nil { // It forgets terms that end in the cut.
		return err
	}
	if err := m.Directory.SaveCommittedLog(m.Committed); err != nil {
		return err
	}
	if err := m.Disk.AcceptCut(m.Identity.MemberID); err != nil {
		return err
	}
	fmt.Fprintf(out, "member %x now trusts its log up to entry %d of term %d: start it as usual\n", m.Identity.MemberID, cut.KeptIndex, cut.KeptTerm)
	return nil
}
