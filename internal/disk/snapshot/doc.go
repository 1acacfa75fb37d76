// Package snapshot stores the state machine in files. With a snapshot, a member does not have to read its whole log at
// start, and a lagging member can catch up.
//
// # Format
//
// A file has a header, frames, a table and a trailer. All numbers are little-endian:
//
//	header   magic "okapisnp", format u32, meta length u32, meta, crc u32 of all before
//	frame    raw length u32, packed length u32, crc u32 of both lengths and the packed bytes, packed bytes
//	table    for each frame: offset u64; then crc u32 of the table
//	trailer  offset of the table u64, frames u32, records u64, crc u32 of the trailer, magic "okapiend"
//
// A frame unpacks to whole records: kind u8, length uvarint, data. It is packed with zstd, or in parts of the log with
// S2. Each frame can be checked and unpacked without the others. Every byte of the file is covered by a checksum
// (CRC32C), and all lengths must match exactly. So a file that can be read to its end is the file that was written.
//
// # Crash safety
//
// A file is written under a temporary name, synced and renamed, and then the folder is synced. A crash leaves the old
// files and perhaps a temporary one, which the next start removes. So if a file with its final name cannot be read, it
// was damaged later. This is reported with name and offset. An older snapshot is never used in its place.
package snapshot
