package command

import "encoding/binary"

// Renumber gives the only member of a cluster another number for ZooKeeper's clients. A server without a list of
// servers has the number 1, and may get a list with another one. It needs feature level 9.
type Renumber struct {
	ID     uint64
	Number uint64
}

// Kind implements Command.
func (*Renumber) Kind() Kind { return KindRenumber }

func (c *Renumber) appendBody(b []byte) []byte {
	return binary.AppendUvarint(appendID(b, c.ID), c.Number)
}

func (c *Renumber) maxSize() int { return idSize + maxVarint }
