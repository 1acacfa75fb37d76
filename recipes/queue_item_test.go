package recipes

import (
	"fmt"
	"testing"
)

func TestFrameOfCurator(t *testing.T) {
	const frame = "\x00\x01\x00\x01" + "\x01\x00\x00\x00\x02ab" + "\x01\x00\x00\x00\x00" + "\x02"
	if got := frameItems([][]byte{[]byte("ab"), nil}); string(got) != frame {
		t.Errorf("got the frame %q, want %q", got, frame)
	}
	if got := fmt.Sprintf("%q", unframeItems([]byte(frame))); got != `["ab" ""]` {
		t.Errorf("got the values %s", got)
	}
	for n := range len(frame) {
		if got := unframeItems([]byte(frame[:n])); got != nil {
			t.Errorf("the first %d bytes give %q, want nothing", n, got)
		}
	}
}
