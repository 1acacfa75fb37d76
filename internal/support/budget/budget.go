// Package budget limits the connections, the memory and the temporary files that clients of a member use, each client
// and all together. Connections need open files. Memory is for answers that clients have requested and not read, and
// for the bodies of HTTP requests. All protocol servers of a member share these, so they share one Budget.
package budget

// Budget has the limits for all clients of a member.
type Budget struct {
	Connections *Connections
	Memory      *Memory
	Files       *Files
	// Scans are for the steps of long reads. A turn of Memory can last seconds, and these must not wait that long.
	Scans Turns
	// Watches are for the steps of watches that are behind. These are far shorter than the turns of Scans.
	Watches Turns
	// Lists are for whole long lists of children. Their holder may wait for a turn of Memory.
	Lists Turns
}

// Options are the sizes of a Budget.
type Options struct {
	// Connections is the largest number of connections of all ports together. 0 stands for 1048576.
	Connections int
	// MemoryBytes is the memory for unread answers of all clients together. 0 stands for 256 MiB.
	MemoryBytes int64
}

// MemoryBytesMin is the smallest memory for clients. A lower Options.MemoryBytes is raised to it.
const MemoryBytesMin = 32 << 20

// defaultMemoryBytes is the memory of a budget whose options name none.
const defaultMemoryBytes = 256 << 20

// New returns an unused budget.
func New(o Options) *Budget {
	if o.Connections == 0 {
		o.Connections = 1 << 20
	}
	if o.MemoryBytes == 0 {
		o.MemoryBytes = defaultMemoryBytes
	}
	return &Budget{
		Connections: newConnections(o.Connections), Memory: newMemory(max(o.MemoryBytes, MemoryBytesMin)), Files: newFiles(),
		Scans: newTurns(), Watches: newTurns(), Lists: newTurns(),
	}
}
