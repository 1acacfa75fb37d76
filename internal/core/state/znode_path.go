package state

import (
	"cmp"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/core/command"
)

// The znodes that always exist. ZooKeeper refuses to delete them (org.apache.zookeeper.server.DataTree.isSpecialPath).
const (
	rootPath   = "/"
	systemPath = "/zookeeper"
	quotaPath  = "/zookeeper/quota"
	configPath = "/zookeeper/config"
)

// isSpecial says whether path is one of the znodes that cannot be deleted.
func isSpecial(path string) bool {
	return path == rootPath || path == systemPath || path == quotaPath || path == configPath
}

// ParentOf returns the path of the parent of the node at path, which is valid and not the root.
func ParentOf(path string) string {
	if i := strings.LastIndexByte(path, '/'); i > 0 {
		return path[:i]
	}
	return rootPath
}

// levelsMax is how many levels the path of a new znode may have from feature level 4 on. The cost of a znode grows with
// them: each put looks for limits and missing parents at all levels above, and each event for watches. Deeper znodes
// from before can be read, written and deleted.
const levelsMax = 256

// deepReason is the error text for clients.
const deepReason = "path has more than 256 levels"

// levels returns how many levels a valid path has, 1 for /a.
func levels(path string) int { return strings.Count(path, "/") }

// tooDeep says that no znode may be created at a valid path, because it has too many levels.
func (m *Machine) tooDeep(path string) bool {
	return m.level >= command.LevelCommandBounds && levels(path) > levelsMax
}

// DeepPuts returns the puts of an etcd request whose keys may have too many levels. There are hardly ever any.
func DeepPuts(c command.Command) (deep []*command.Put) {
	switch c := c.(type) {
	case *command.Put:
		if levels(c.Key) > levelsMax {
			deep = append(deep, c)
		}
	case *command.Txn:
		for _, branch := range [2][]command.Command{c.Success, c.Failure} {
			for _, op := range branch {
				deep = append(deep, DeepPuts(op)...)
			}
		}
	}
	return deep
}

// CheckLevels refuses DeepPuts that would create a znode with too many levels, with a reason for the client. Call it
// before the command is proposed: below feature level 4 the command would be applied, and block all clients for long.
func (v View) CheckLevels(deep []*command.Put) (code Code, reason string) {
	for _, p := range deep {
		if !v.m.inTree(p.Key) {
			continue
		}
		if path := p.Key[len(v.m.mount.prefix):]; levels(path) > levelsMax && v.znode(path) == nil {
			return InvalidPath, shortened(p.Key) + ": " + deepReason
		}
	}
	return OK, ""
}

// firstLevels returns the first n levels of a path.
func firstLevels(path string, n int) string {
	end := 0
	for ; n > 0; n-- {
		end = partEnd(path, end+1)
	}
	return path[:end]
}

// partEnd returns where the part of a path ends that begins at position i.
func partEnd(path string, i int) int {
	if n := strings.IndexByte(path[i:], '/'); n >= 0 {
		return i + n
	}
	return len(path)
}

// nearestNode returns the path of the deepest znode at or above a path. Below a missing znode all others are missing
// too, so a binary search finds it with few look-ups.
func (m *Machine) nearestNode(path string) string {
	if m.node(path) != nil {
		return path // nearly always
	}
	there := sort.Search(levels(path)-1, func(i int) bool {
		above := firstLevels(path, i+1)
		m.steps.count(len(above))
		return m.node(above) == nil
	})
	return cmp.Or(firstLevels(path, there), rootPath)
}

// nameOf returns the last part of a valid path; it is empty for the root.
func nameOf(path string) string {
	return path[strings.LastIndexByte(path, '/')+1:]
}

// validPath returns why path is not the valid path of a znode, as a text for the client. For a valid path the text is
// empty. The rules are those of ZooKeeper's PathUtils.validatePath: every path that it accepts is valid here, and no
// other.
//
// ZooKeeper looks at UTF-16 code units, so a character outside the basic plane is refused for its surrogates. Bytes
// that are not UTF-8 are refused because ZooKeeper's decoder turns them into U+FFFD, which is refused.
func validPath(path string) (reason string) {
	switch {
	case path == "":
		return "path is empty"
	case path[0] != '/':
		return "path does not start with /"
	case len(path) == 1:
		return ""
	case path[len(path)-1] == '/':
		return "path ends with /"
	}
	start := 1 // of the part being read
	for i := 1; i < len(path); {
		c := path[i]
		if c > '/' && c < 0x7f { // fast path: most bytes need no other check
			i++
			continue
		}
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRuneInString(path[i:])
			if r == utf8.RuneError && size == 1 {
				return "path is not UTF-8"
			}
			if forbiddenRune(r) {
				return "path has a forbidden character"
			}
			i += size
			continue
		}
		if c == '/' {
			if reason = validPart(path[start:i]); reason != "" {
				return reason
			}
			start = i + 1
		} else if c < 0x20 || c == 0x7f {
			return "path has a control character"
		}
		i++
	}
	return validPart(path[start:])
}

// validPart returns why a part of a path between two slashes is not allowed, or the empty string.
func validPart(part string) (reason string) {
	switch part {
	case "":
		return "path has an empty part"
	case ".", "..":
		return "path is relative"
	}
	return ""
}

// forbiddenRune says whether a character above U+007F must not stand in a path.
func forbiddenRune(r rune) bool {
	return r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0
}
