package tool

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

// slowReader takes some time for each megabyte.
type slowReader struct{}

func (slowReader) Read(p []byte) (int, error) {
	time.Sleep(1500 * time.Millisecond * time.Duration(len(p)) / (1 << 20))
	return len(p), nil
}

// TestReceiveSaysHowFar: a long backup has a line about its progress every few seconds.
func TestReceiveSaysHowFar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var to, errs bytes.Buffer
		if err := receive(&to, slowReader{}, 5<<20, &errs); err != nil || to.Len() != 5<<20 {
			t.Errorf("%d bytes, %v", to.Len(), err)
		}
		if want := "received 2.1 MB of 5.2 MB\nreceived 4.2 MB of 5.2 MB\n"; errs.String() != want {
			t.Errorf("it says %q, want %q", &errs, want)
		}
	})
}
