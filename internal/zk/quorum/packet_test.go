package quorum

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"syscall"
	"testing"
	"testing/iotest"
)

// Only an end between two packets can be that of a complete stream, also if it is a reset.
func TestEndWithinPacket(t *testing.T) {
	whole := (&Packet{Type: TypeInform, Zxid: 1, Data: []byte("data")}).Append(nil)
	for _, end := range []error{io.EOF, syscall.ECONNRESET} {
		for n := range whole {
			_, err := readPacket(bufio.NewReader(io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(end))))
			if errors.Is(err, end) != (n == 0) || errors.Is(err, io.ErrUnexpectedEOF) != (n > 0) {
				t.Errorf("%v after %d bytes gives %v", end, n, err)
			}
		}
	}
}
