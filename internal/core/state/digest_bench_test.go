package state

import "testing"

func BenchmarkDigestOf8KiB(b *testing.B) {
	v := &value{data: make([]byte, 8<<10)}
	b.SetBytes(8 << 10)
	for b.Loop() {
		digestValue("key", 1, v)
	}
}
