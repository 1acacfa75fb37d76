package command

import "encoding/binary"

// Source is a kind of server that a cluster can follow.
type Source uint8

// The sources.
const (
	SourceZooKeeper Source = 0
	SourceEtcd      Source = 1
)

// NoteSource replaces what the cluster has recorded about a source, such as a cutover in progress. Apply ignores it in
// another term, and unless the stored note has this version. It needs feature level 10.
type NoteSource struct {
	Source        Source
	Version, Term uint64
	// Text belongs to the package follow. No result depends on it.
	Text string
	// HasUsers says that users and roles are copied from the etcd. Clients cannot change them while it is followed.
	HasUsers bool
}

// noteHasUsers is the only flag bit of a NoteSource.
const noteHasUsers = 0x01

// Kind implements Command.
func (*NoteSource) Kind() Kind { return KindNoteSource }

func (c *NoteSource) appendBody(b []byte) []byte {
	b = append(b, bitIf(c.HasUsers, noteHasUsers), byte(c.Source))
	return appendString(binary.AppendUvarint(binary.AppendUvarint(b, c.Version), c.Term), c.Text)
}

func (c *NoteSource) maxSize() int { return 2 + 2*maxVarint + stringMaxSize(c.Text) }

func (d *decoder) noteSource() Command {
	return &NoteSource{
		HasUsers: d.flags("note flags", noteHasUsers) != 0, Source: Source(d.byte("source")),
		Version: d.uvarint("version"), Term: d.uvarint("term"), Text: d.string("text"),
	}
}
