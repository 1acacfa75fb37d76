package snapshot

import (
	"bytes"
	"testing"
)

func TestPackAheadWritesTheSameFile(t *testing.T) {
	encode := func(records, aheadFrom int) []byte {
		var out bytes.Buffer
		e, err := NewEncoder(&out, Meta{})
		if err != nil {
			t.Fatal(err)
		}
		e.FrameBytes = 100
		for i := range records {
			if i >= aheadFrom {
				e.PackAhead()
			}
			if err := e.Record(1, bytes.Repeat([]byte{byte(i)}, 60)); err != nil {
				t.Fatal(err)
			}
		}
		if err := e.Finish(); err != nil {
			t.Fatal(err)
		}
		return out.Bytes()
	}
	for records := range 12 {
		want := encode(records, records)
		for from := range records {
			if !bytes.Equal(encode(records, from), want) {
				t.Errorf("%d records, packed ahead from number %d: the file differs", records, from)
			}
		}
	}
}
