package snapshot

// The versions of the file format. The number tells an older program that the file has records that it does not know.
const (
	FirstFormat = 1
	// clusterFormat is the first version whose header has Meta.Cluster. That is the only change to the layout.
	clusterFormat = 7
	// Format is the newest version that this package reads.
	Format = 11
)

const (
	magicHead   = "okapisnp"
	magicTail   = "okapiend"
	frameBytes  = 1 << 20 // bytes of records that are collected before a frame is packed, by default
	frameKept   = 8 << 20 // above this size, the buffers of a frame are not reused
	frameHeader = 12
	trailerSize = 8 + 4 + 8 + 4 + 8
	recordMax   = 1 << 30 // bytes; with frameMax, it limits how much memory a malicious file can make a reader allocate
	frameMax    = frameBytes + recordMax + 16
	metaMax     = 16 << 20
	suffix      = ".snap"
	tempSuffix  = ".tmp"
	// Two temporary suffixes, because this member can write a snapshot of an entry while it receives one of the same
	// entry.
	writeTemp, receiveTemp = ".w" + tempSuffix, ".r" + tempSuffix
)

// Meta describes a snapshot.
type Meta struct {
	// Index and Term are the last entry that the snapshot covers.
	Index, Term uint64
	// Format is the format version of the file. 0 means FirstFormat.
	Format uint32
	// Cluster is the random id of the cluster, or 0 if it is unknown. Formats below 7 do not store it.
	Cluster uint64
	// Payload is data of the caller: raft's configuration and the members.
	Payload []byte
}
