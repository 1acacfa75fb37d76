package model

import (
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/core/command"
	"github.com/okapi-kv/okapi/internal/core/state"
)

// validPath returns whether ZooKeeper accepts a path (org.apache.zookeeper.common.PathUtils). In Java, characters
// outside the basic plane are surrogates, which are all forbidden. Bytes that are not UTF-8 become U+FFFD, which is
// forbidden too.
func validPath(path string) bool {
	if path == "/" {
		return true
	}
	if !strings.HasPrefix(path, "/") || !utf8.ValidString(path) {
		return false
	}
	for _, part := range strings.Split(path[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return false
		}
		for _, r := range part {
			if r <= 0x1f || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0 {
				return false
			}
		}
	}
	return true
}

// tooDeep returns whether a path has more than 256 levels. Such a node cannot be created, and an implicit one is not
// deleted with its last child. On feature levels 1 to 3 there is no limit.
func (m *Model) tooDeep(path string) bool {
	return m.membership.level >= command.LevelCommandBounds && strings.Count(path, "/") > 256
}

// cut returns the parent of a path. ok is true if the path has a slash and no NUL. ZooKeeper checks nothing else before
// it looks for the parent.
func cut(path string) (parent string, ok bool) {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 || strings.IndexByte(path, 0) >= 0 {
		return "", false
	}
	return canonical(path[:slash]), true
}

// canonical returns the path under which the model stores a node. ZooKeeper also accepts "" for the root.
func canonical(path string) string {
	if path == "" {
		return "/"
	}
	return path
}

// parentOf returns the parent of a valid path, which must not be the root.
func parentOf(path string) string {
	return canonical(path[:strings.LastIndexByte(path, '/')])
}

// special returns whether a node can never be deleted (org.apache.zookeeper.server.ZKDatabase, isSpecialPath).
func special(path string) bool {
	return path == "/" || path == "/zookeeper" || path == "/zookeeper/quota" || path == "/zookeeper/config"
}

// hasKey returns whether a znode is also a key. All are, except the root and ZooKeeper's own.
func (m *Model) hasKey(path string) bool {
	return m.settings.TreePrefix != "" && path != "/" && !reserved(path)
}

func reserved(path string) bool {
	return path == "/zookeeper" || strings.HasPrefix(path, "/zookeeper/")
}

// isTreeKey returns whether a key is under the mount point.
func (m *Model) isTreeKey(k string) bool {
	return m.settings.TreePrefix != "" && strings.HasPrefix(k, m.settings.TreePrefix)
}

// isTreeRange returns whether a range reads the tree. It does if it is completely under the mount point.
func (m *Model) isTreeRange(k, end string) bool {
	if !m.isTreeKey(k) {
		return false
	}
	return end == "" || end != "\x00" && end <= prefixEnd(m.settings.TreePrefix)
}

// prefixEnd returns the first string after all strings with this prefix. The prefix must not have the byte 0xff.
func prefixEnd(prefix string) string {
	last := len(prefix) - 1
	return prefix[:last] + string(prefix[last]+1)
}

// inRange returns whether a key is in an etcd range.
func inRange(k, from, end string) bool {
	switch end {
	case "":
		return k == from
	case "\x00":
		return k >= from
	default:
		return k >= from && k < end
	}
}

// writablePath returns the path of a tree key, or an error code if etcd clients cannot write it.
func (m *Model) writablePath(k string) (string, state.Code) {
	path := strings.TrimPrefix(k, m.settings.TreePrefix)
	if !validPath(path) {
		return "", state.InvalidPath
	}
	if !m.hasKey(path) {
		return "", state.TreeConflict
	}
	return path, state.OK
}
