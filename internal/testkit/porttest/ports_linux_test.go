package porttest

import (
	"net"
	"os/exec"
	"sync"
	"testing"
)

// An address is free at once, also while other tests start processes.
func TestFreeAddressBesideForks(t *testing.T) {
	var forks sync.WaitGroup
	t.Cleanup(forks.Wait)
	for range 4 {
		forks.Go(func() {
			for t.Context().Err() == nil {
				_ = exec.CommandContext(t.Context(), "true").Run() // Only its start matters.
			}
		})
	}
	for range 500 {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", FreeAddress(t))
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}
