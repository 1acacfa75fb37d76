package snapshot

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"
)

func TestVerifyStream(t *testing.T) {
	var file bytes.Buffer
	w, err := NewEncoder(&file, Meta{})
	random, record := rand.NewChaCha8([32]byte{}), make([]byte, 100_000)
	for i := 0; i < 3*tailBytes/len(record) && err == nil; i++ {
		_, _ = random.Read(record) // never fails
		err = w.Record(2, record)
	}
	if err != nil || w.Finish() != nil {
		t.Fatal("cannot write the file:", err)
	}
	content := file.Bytes()
	get := func(read func(io.Reader) error) error { return read(iotest.HalfReader(bytes.NewReader(content))) }
	if err := VerifyStream("f", get); err != nil {
		t.Fatal(err)
	}
	for _, at := range []int{20, tailBytes / 2, len(content) - 1000, len(content) - 1} {
		content[at]++
		if VerifyStream("f", get) == nil {
			t.Errorf("damage at %d is not found", at)
		}
		content[at]--
	}
}
