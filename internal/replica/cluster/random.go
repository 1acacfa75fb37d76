package cluster

import (
	"crypto/rand"
	"encoding/binary"
)

// RandomID returns 64 random bits, for an id or a seed. They may all be zero.
func RandomID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}
