package boot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	osuser "os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// ExplainOwner adds the cause and the next step to an error, if a file or folder of the member belongs to another user.
// That happens when okapi was started once as root, and then as a service again. user is the id of the user of this
// process. Other errors stay as they are.
func ExplainOwner(err error, cfg *config.Config, user int) error {
	denied := (*fs.PathError)(nil)
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &denied) {
		return err
	}
	for _, folder := range []string{cfg.DataDir, cfg.WALDir} {
		if folder == "" || !isWithin(denied.Path, folder) {
			continue
		}
		name, owner := ownerOf(denied.Path)
		if owner < 0 || owner == user || !isWithin(name, folder) { // The folder does not exist, or is this user's own.
			return err
		}
		advice := "start it as that user, or choose another directory"
		if owner == 0 { // The files of another program must stay as they are.
			advice = fmt.Sprintf("run this as root, then start it again: chown -R %s: %s", userName(user), folder)
		}
		return fmt.Errorf("%s belongs to the user %s, and this server runs as %s: %s (%w)", name, userName(owner), userName(user), advice, denied)
	}
	return err
}

// ownerOf returns the owner of a file, or of the nearest folder above it that this user can see. The owner is -1 if it
// is not known.
func ownerOf(name string) (nearest string, owner int) {
	for ; ; name = filepath.Dir(name) {
		if info, err := os.Lstat(name); err == nil {
			owner, _ = vfs.Owner(info)
			return name, owner
		}
		if name == filepath.Dir(name) {
			return name, -1
		}
	}
}

// isWithin reports whether a file is in a folder, or is that folder.
func isWithin(name, folder string) bool {
	path, err := filepath.Rel(folder, name)
	return err == nil && path != ".." && !strings.HasPrefix(path, ".."+string(filepath.Separator))
}

// userName returns the name of a user, or the id if there is none.
func userName(id int) string {
	if u, err := osuser.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}
