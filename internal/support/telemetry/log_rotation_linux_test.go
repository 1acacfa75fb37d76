package telemetry

import (
	"bytes"
	"errors"
	"os"
	"runtime"
	"syscall"
	"testing"
)

// TestRotationWithoutChown: a log rotates even if the process may not give the new file the owner of the old one, as
// under the system call filter of okapi.service.
func TestRotationWithoutChown(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can become another user")
	}
	const nobody = 65534
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("audit.log", nil, 0o600), os.Chmod("audit.log", 0o666), os.Chmod(".", 0o777)); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // It is never unlocked, so the thread ends with the goroutine.
		if err := syscall.Setfsuid(nobody); err != nil {
			t.Error(err)
			return
		}
		f := rotated(t, "audit.log", Rotation{})
		for range 3 {
			if _, err := f.Write(bytes.Repeat([]byte("line\n"), 1<<20/5)); err != nil {
				t.Error(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}()
	<-done
	if text, files, _ := logged(t, "."); files != 3 || len(text) != 3*(1<<20/5*5) {
		t.Errorf("%d files have %d bytes", files, len(text))
	}
}
