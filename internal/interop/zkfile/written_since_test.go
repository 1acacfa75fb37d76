package zkfile

import "testing"

// TestLastZxid: the last transaction counts, not the name of its log, which has the zxid of the first one.
func TestLastZxid(t *testing.T) {
	from := Files{DataDir: "testdata"}
	m, _, err := Read(from, 1)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := LastZxid(from), m.View().Zxid(); got != want || got <= 0x1a {
		t.Errorf("LastZxid is %x, want %x", got, want)
	}
	if got := LastZxid(Files{DataDir: t.TempDir()}); got != 0 {
		t.Errorf("LastZxid of no files is %x", got)
	}
}
