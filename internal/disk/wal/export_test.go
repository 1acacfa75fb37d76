package wal

// SealHeaderForTest computes the checksum of a changed segment header.
func SealHeaderForTest(raw []byte) { headerSeeder.seal(raw[:sectorBytes], 0, kindHead) }
