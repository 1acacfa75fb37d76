package cluster

import (
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"strconv"
	"strings"
)

// Identity says which member a data directory belongs to.
//
// The file is text, one fact a line, so that a person can read it:
//
//	okapi data directory
//	format 1
//	made-by 0.1.0
//	cluster cdf818194e3a8c32
//	member 8e9e05c52164694d
//	directory 1f2e3d4c5b6a7988
//	name "n1"
//	crc32c de776f13
//
// The first three lines keep their meaning in every format. The checksum covers all lines above it.
type Identity struct {
	// Format is the format of the whole directory.
	Format int
	// MadeBy is the version of okapi that made the directory.
	MadeBy string
	// ClusterID and MemberID are the ids of the cluster and the member.
	ClusterID, MemberID uint64
	// Directory is a random number that tells this directory from any other that the member has had. It is drawn when
	// the directory is created, and is never 0.
	Directory uint64
	// Name is the --name with which the directory was created. The member may have another name today, because only the
	// ids count.
	Name string
}

// SetName stores another name in the identity of this directory.
func (d Directory) SetName(id Identity, name string) error {
	id.Name, id.Format = name, FormatNewest
	return d.replace(IdentityFile, id.encode())
}

func (id *Identity) encode() string {
	text := fmt.Sprintf("%s\nformat %d\nmade-by %s\ncluster %016x\nmember %016x\ndirectory %016x\nname %s\n",
		identityTitle, id.Format, id.MadeBy, id.ClusterID, id.MemberID, id.Directory, strconv.Quote(id.Name))
	return fmt.Sprintf("%scrc32c %08x\n", text, checksum(text))
}

func checksum(text string) uint32 {
	return crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli))
}

// decode checks the format first, because a newer one may have other lines.
func (d Directory) decode(text string) (Identity, error) {
	name := path.Join(d.Path, IdentityFile)
	lines := strings.Split(text, "\n")
	if len(lines) < 3 || lines[0] != identityTitle {
		return Identity{}, &CorruptError{Path: name, Reason: errLines}
	}
	var id Identity
	format, err := strconv.ParseUint(strings.TrimPrefix(lines[1], "format "), 10, 31)
	if err != nil || format == 0 {
		return Identity{}, &CorruptError{Path: name, Reason: fmt.Errorf("%w: %q", errLines, lines[1])}
	}
	id.Format, id.MadeBy = int(format), strings.TrimPrefix(lines[2], "made-by ")
	if id.Format > FormatNewest {
		return Identity{}, &NewerError{Path: d.Path, Format: id.Format, MadeBy: id.MadeBy}
	}
	if err := id.decodeFirst(text, lines); err != nil {
		return Identity{}, &CorruptError{Path: name, Reason: err}
	}
	return id, nil
}

// decodeFirst reads the lines of format 1. It accepts only what encode writes.
func (id *Identity) decodeFirst(text string, lines []string) error {
	if len(lines) != 9 {
		return errLines
	}
	if covered := strings.TrimSuffix(text, lines[7]+"\n"); lines[7] != fmt.Sprintf("crc32c %08x", checksum(covered)) {
		return errChecksum
	}
	var errs [4]error
	id.ClusterID, errs[0] = strconv.ParseUint(strings.TrimPrefix(lines[3], "cluster "), 16, 64)
	id.MemberID, errs[1] = strconv.ParseUint(strings.TrimPrefix(lines[4], "member "), 16, 64)
	id.Directory, errs[2] = strconv.ParseUint(strings.TrimPrefix(lines[5], "directory "), 16, 64)
	id.Name, errs[3] = strconv.Unquote(strings.TrimPrefix(lines[6], "name "))
	if errors.Join(errs[:]...) != nil {
		return errLines
	}
	if id.encode() != text || !validID(id.ClusterID) || !validID(id.MemberID) {
		return errLines
	}
	return nil
}
