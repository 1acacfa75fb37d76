package zkfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/adler32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/okapi-kv/okapi/internal/zk/jute"
)

// rest returns the zxids of the transactions that a Tail has now.
func (t *Tail) rest(test *testing.T) (zxids []int64) {
	test.Helper()
	for {
		b, err := t.Next()
		if err != nil {
			test.Fatal(err)
		}
		if b == nil {
			return zxids
		}
		zxids = append(zxids, int64(binary.BigEndian.Uint64(b[12:])))
	}
}

// TestTailOfGrowingLog: while the server writes a log, Next returns each transaction once it is complete. The log ends
// there, or has zeros behind.
func TestTailOfGrowingLog(t *testing.T) {
	all := load(t)
	log := all[newestLog]
	marks := ends(log)
	first := int64(0x1a)
	for _, zeros := range []int{0, 1000} {
		dir := all.write(t, "snapshot")
		name := filepath.Join(dir, folder, newestLog)
		tail, err := OpenTail(Files{DataDir: dir}, first-1)
		if err != nil {
			t.Fatal(err)
		}
		written, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		got := int64(0)
		for end := range marks[len(marks)-1] + 1 {
			if zeros > 0 && end < headerBytes { // The server writes the header before it reserves space.
				continue
			}
			if _, err := written.WriteAt(append(bytes.Clone(log[:end]), make([]byte, zeros)...), 0); err != nil {
				t.Fatal(err)
			}
			for _, zxid := range tail.rest(t) {
				if zxid != first+got {
					t.Fatalf("zxid %#x comes behind %d transactions", zxid, got)
				}
				got++
			}
			want := int64(0)
			for want < int64(len(marks)) && marks[want] <= end {
				want++
			}
			if got != want {
				t.Fatalf("after %d bytes and %d zeros, there are %d transactions, want %d", end, zeros, got, want)
			}
		}
		_, _ = written.Close(), tail.Close() // nothing is lost
	}
}

// framed returns a log with transactions.
func framed(zxids ...int64) []byte {
	b := append(jute.AppendInt32(nil, logMagic), make([]byte, 12)...)
	for _, zxid := range zxids {
		b = appendFrame(b, transaction(7, zxid, jute.OpError, jute.AppendInt32(nil, -101)))
	}
	return b
}

// TestTailOfSeveralLogs: after a restart, a server begins another log, also if a crash has left the beginning of a
// transaction in the old one.
func TestTailOfSeveralLogs(t *testing.T) {
	half := framed(5, 6, 7)
	all := files{"snapshot.4": nil, "log.1": framed(1, 2, 3, 4), "log.5": half[:len(half)-9]}
	dir := all.write(t, "")
	tail, err := OpenTail(Files{DataDir: dir}, 5)
	if err != nil {
		t.Fatal(err)
	}
	defer tail.Close()
	if got := tail.rest(t); !slices.Equal(got, []int64{5, 6}) {
		t.Errorf("got %v", got)
	}
	all.put(t, dir, "log.7", nil)
	if got := tail.rest(t); got != nil {
		t.Errorf("an empty log has %v", got)
	}
	all.put(t, dir, "log.7", framed(7, 8))
	if got := tail.rest(t); !slices.Equal(got, []int64{7, 8}) {
		t.Errorf("got %v", got)
	}
	long := slices.Repeat([]byte("x"), 3*chunkBytes)
	all.put(t, dir, "log.9", appendFrame(framed(), transaction(7, 9, jute.OpSetData, append(jute.AppendString(nil, "/a"), long...))))
	all.put(t, dir, "log.a", framed(10, 1<<32+1)) // Another leader begins another epoch.
	if got := tail.rest(t); !slices.Equal(got, []int64{9, 10, 1<<32 + 1}) {
		t.Errorf("got %v", got)
	}
}

// TestTailOfOtherFiles: files that were replaced are noticed, and so are missing and damaged ones.
func TestTailOfOtherFiles(t *testing.T) {
	all := files{"snapshot.4": nil, "log.5": framed(5, 6, 7)}
	for _, c := range []struct {
		name   string
		change func(dir string)
		want   string
	}{
		{"an older copy of the log", func(dir string) {
			all.put(t, dir, "new", framed(5))
			if err := os.Rename(filepath.Join(dir, folder, "new"), filepath.Join(dir, folder, "log.5")); err != nil {
				t.Fatal(err)
			}
		}, "is another file now"},
		{"a log with the same zxids", func(dir string) { all.put(t, dir, "log.6", framed(6, 7, 8)) }, "zxid 0x6 comes after 0x7"},
		{"another change with the last zxid", func(dir string) {
			all.put(t, dir, "log.7", appendFrame(framed(), transaction(8, 7, jute.OpDelete, jute.AppendString(nil, "/a"))))
		}, "zxid 0x7 comes after 0x7"},
		{"a log is missing", func(dir string) { all.put(t, dir, "log.9", framed(9)) }, "zxid 0x9 comes after 0x7"},
		{"damage", func(dir string) {
			bad := framed(5, 6, 7, 8)
			bad[len(bad)-2] ^= 1
			all.put(t, dir, "log.5", bad)
		}, "is damaged at offset "},
		{"another file", func(dir string) { all.put(t, dir, "log.8", make([]byte, 100)) }, errMagic.Error()},
	} {
		dir := all.write(t, "")
		tail, err := OpenTail(Files{DataDir: dir}, 5)
		if err != nil {
			t.Fatal(err)
		}
		tail.rest(t)
		c.change(dir)
		for range 2 {
			if err == nil {
				_, err = tail.Next()
			}
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
		_ = tail.Close() // It was only read.
	}
	for zxid, want := range map[int64]error{3: ErrPurged, 4: nil, 9: nil} {
		if _, err := OpenTail(Files{DataDir: all.write(t, "")}, zxid); !errors.Is(err, want) {
			t.Errorf("from zxid %d on: %v, want %v", zxid, err, want)
		}
	}
	for _, from := range []Files{{DataDir: t.TempDir()}, {DataDir: all.write(t, "snapshot"), LogDir: t.TempDir()}} {
		if _, err := OpenTail(from, 5); !errors.Is(err, ErrNoFiles) {
			t.Errorf("with an empty directory in %+v: %v", from, err)
		}
	}
	for zxid, want := range map[int64]error{3: ErrPurged, 4: nil, 5: ErrReplaced} {
		if _, err := OpenTail(Files{DataDir: all.write(t, "snapshot")}, zxid); !errors.Is(err, want) {
			t.Errorf("from zxid %d on, with a snapshot alone: %v, want %v", zxid, err, want)
		}
	}
}

// TestSnapshotOfFiles: the newest complete snapshot is taken, in the form in which a leader sends it.
func TestSnapshotOfFiles(t *testing.T) {
	all := load(t)
	for _, want := range []int64{0x19, 0} {
		name := newestSnapshot
		if want == 0 {
			name, all[name] = "none", all[name][:100]
		}
		b, zxid, err := Snapshot(Files{DataDir: all.write(t, "")})
		if err != nil || zxid != want {
			t.Fatalf("%s: zxid %#x, %v", name, zxid, err)
		}
		s, err := NewStream(b, zxid)
		if err != nil {
			t.Fatal(err)
		}
		if nodes := len(s.p.tree.nodes); nodes < 3 {
			t.Errorf("%s: %d nodes", name, nodes)
		}
	}
	if _, _, err := Snapshot(Files{DataDir: t.TempDir()}); err == nil {
		t.Error("an empty folder has a snapshot")
	}
}

// appendFrame appends a transaction as a log has it.
func appendFrame(b, transaction []byte) []byte {
	b = jute.AppendInt64(b, int64(adler32.Checksum(transaction)))
	return append(jute.AppendBytes(b, transaction), endMark)
}
