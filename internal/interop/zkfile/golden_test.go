package zkfile

import (
	"bytes"
	"testing"

	"github.com/okapi-kv/okapi/internal/testkit/goldenfile"
)

// TestGoldenSnapshot compares a snapshot, with its checksums, digest and zxid, with testdata/written. test/conformance
// tests that a real ZooKeeper accepts them.
func TestGoldenSnapshot(t *testing.T) {
	m, _, err := Read(Files{DataDir: testdata}, 1)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	if _, err := Encode(&got, m.View()); err != nil {
		t.Fatal(err)
	}
	goldenfile.CompareBytes(t, "testdata/written", got.Bytes(), "This is right if a real ZooKeeper accepts the new file, too.")
}
