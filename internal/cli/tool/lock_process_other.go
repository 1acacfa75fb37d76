//go:build !linux

package tool

import (
	"os"
	"os/exec"
	"syscall"
)

// forwarded are the signals that are passed on to the command.
var forwarded = []os.Signal{os.Interrupt, syscall.SIGTERM}

// child is a command.
type child struct{ cmd *exec.Cmd }

func newChild(cmd *exec.Cmd) child { return child{cmd} }

func (c child) signal(s syscall.Signal) {
	_ = c.cmd.Process.Signal(s) // An error means that it has ended.
}

// forward passes a signal on. The terminal itself sends signals of keys to the command.
func (c child) forward(s os.Signal) {
	if s != os.Interrupt {
		_ = c.cmd.Process.Signal(s) // An error means that it has ended.
	}
}
