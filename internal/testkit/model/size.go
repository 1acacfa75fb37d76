package model

// recordBytes is the size of a version in addition to its key and data, as in etcd (server/storage/quota.go).
const recordBytes = 256

// plainBytes returns the current logical size of the plain keys.
func (m *Model) plainBytes() int64 {
	var sum int64
	for k, v := range m.keys.live {
		sum += recordBytes + int64(len(k)+len(v.value))
	}
	return sum
}

// treeBytes returns the current logical size of the znodes.
func (m *Model) treeBytes() int64 {
	var sum int64
	for path, n := range m.nodes.live {
		sum += recordBytes + int64(len(path)+len(n.data))
	}
	return sum
}
