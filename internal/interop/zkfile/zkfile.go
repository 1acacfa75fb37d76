// Package zkfile reads the files of ZooKeeper 3.4 to 3.9, from its dataDir and dataLogDir. It also writes files with
// which a ZooKeeper can start.
//
// There are two kinds of files: snapshots of the whole tree with its sessions
// (org.apache.zookeeper.server.persistence.FileSnap), and logs of the transactions (FileTxnLog). A snapshot is written
// while the server goes on, so it already has some of the transactions that follow it. A transaction has the new state
// of a node, not the change. So applying all of them once more leads to the same tree
// (org.apache.zookeeper.server.DataTree.processTxn).
package zkfile

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// folder is the folder of the files, within a dataDir and a dataLogDir.
const folder = "version-2"

// The names of files begin with one of these. A zxid follows.
const (
	snapshotPrefix = "snapshot"
	logPrefix      = "log"
)

// The header of each file.
const (
	headerBytes         = 4 + 4 + 8
	snapshotMagic int32 = 'Z'<<24 | 'K'<<16 | 'S'<<8 | 'N'
	logMagic      int32 = 'Z'<<24 | 'K'<<16 | 'L'<<8 | 'G'
)

// The nodes that every ZooKeeper has.
const (
	rootPath   = "/"
	systemPath = "/zookeeper"
	quotaPath  = "/zookeeper/quota"
	configPath = "/zookeeper/config"
)

// IsDataDir reports whether a directory is the dataDir of a ZooKeeper.
func IsDataDir(dataDir string) bool {
	info, err := os.Stat(filepath.Join(dataDir, folder))
	return err == nil && info.IsDir()
}

// Named returns the files that a user means. For each directory, they may have named the version-2 in it.
func Named(dataDir, logDir string) Files {
	outer := func(name string) string {
		if dir := filepath.Dir(filepath.Clean(name)); filepath.Base(name) == folder && IsDataDir(dir) {
			return dir
		}
		return name
	}
	if !IsDataDir(logDir) {
		logDir = outer(logDir)
	}
	return Files{DataDir: outer(dataDir), LogDir: logDir}
}

// IsSnapshot reports whether a file is a snapshot, also one that gzip or Java's snappy has compressed.
func IsSnapshot(name string) bool {
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	in := bufio.NewReader(f)
	if begin, _ := in.Peek(len(snappyMagic)); string(begin) == snappyMagic {
		return true
	}
	var from io.Reader = in
	if begin, _ := in.Peek(len(gzipMagic)); string(begin) == gzipMagic {
		if from, err = gzip.NewReader(in); err != nil {
			return false
		}
	}
	var begin [4]byte
	_, err = io.ReadFull(from, begin[:])
	return err == nil && binary.BigEndian.Uint32(begin[:]) == uint32(snapshotMagic)
}

// file is one of the files.
type file struct {
	// name is its whole path.
	name string
	// zxid is that of a log's first transaction. A snapshot has all transactions up to it, and maybe later ones.
	zxid int64
}

// list returns the files of one kind, ordered by zxid. If there is no folder, there are none.
func list(dir, prefix string) ([]file, error) {
	dir = filepath.Join(dir, folder)
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var files []file
	for _, e := range entries {
		parts := strings.Split(e.Name(), ".")
		if len(parts) < 2 || parts[0] != prefix {
			continue
		}
		if zxid, err := strconv.ParseInt(parts[1], 16, 64); err == nil {
			files = append(files, file{filepath.Join(dir, e.Name()), zxid})
		}
	}
	slices.SortStableFunc(files, func(a, b file) int { return cmp.Compare(a.zxid, b.zxid) })
	return files, nil
}
