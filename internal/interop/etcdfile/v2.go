package etcdfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// v2Root is the path of the clients' files in the store of the version 2 API.
const v2Root = "/1/"

// hasV2Files returns whether an etcd has files that clients of the version 2 API have written, or had some recently.
// These files are not in the database. They are in the last snapshot of the log and in the entries after that. If these
// cannot be read, it returns false: nothing of them is imported anyway.
func hasV2Files(name, walDir string, applied uint64) bool {
	from, found := readV2Store(filepath.Join(name, "member", "snap"))
	if found {
		return true
	}
	log, err := findLog(name, walDir, min(from, applied))
	return err == nil && log.v2
}

// readV2Store returns whether the newest snapshot of the log has files of clients, and the last entry in that snapshot.
func readV2Store(folder string) (index uint64, found bool) {
	names, err := filepath.Glob(filepath.Join(folder, "*.snap")) // named by term and index
	if err != nil || len(names) == 0 {
		return 0, false
	}
	name := slices.Max(names)
	content, err := os.ReadFile(name)
	if err != nil {
		return 0, false
	}
	term := uint64(0)
	if n, _ := fmt.Sscanf(filepath.Base(name), "%16x-%16x.snap", &term, &index); n < 2 {
		return 0, false
	}
	var store struct {
		Root struct {
			Children map[string]struct {
				Children map[string]json.RawMessage
			}
		}
	}
	err = json.Unmarshal(bytesIn(bytesIn(content, 2), 1), &store)
	return index, err == nil && len(store.Root.Children["1"].Children) > 0
}

// writesV2File returns whether a log entry is a request of a client of the version 2 API. In such a request, the third
// field is the path. Other entries have a message there.
func writesV2File(entry []byte) bool { return bytes.HasPrefix(bytesIn(entry, 3), []byte(v2Root)) }

// bytesIn returns a field of a protobuf message, or nil if there is none.
func bytesIn(message []byte, field protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return nil
		}
		message = message[n:]
		if number == field && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			return value
		}
		if n = protowire.ConsumeFieldValue(number, kind, message); n < 0 {
			return nil
		}
		message = message[n:]
	}
	return nil
}
