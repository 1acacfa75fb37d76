package tool

import (
	"os"
	"os/exec"
	"syscall"

	"github.com/okapi-kv/okapi/internal/cli/terminal"
)

// forwarded are the signals that are passed on to the command.
var forwarded = []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2}

// child is a command and the processes that it starts. At a terminal it is the command alone, because the shell must
// know which processes are in the foreground.
type child struct {
	cmd   *exec.Cmd
	alone bool
}

// newChild prepares a command that has not started. If this process is killed, the system also kills the command.
func newChild(cmd *exec.Cmd) child {
	alone := terminal.Is(os.Stdin) || terminal.Is(os.Stdout) || terminal.Is(os.Stderr)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: !alone}
	return child{cmd, alone}
}

func (c child) signal(s syscall.Signal) {
	pid := c.cmd.Process.Pid
	if !c.alone {
		pid = -pid
	}
	_ = syscall.Kill(pid, s) // An error means that it has ended.
}

// forward passes a signal on. The terminal itself sends signals of keys to all processes in the foreground.
func (c child) forward(s os.Signal) {
	if !c.alone || s != syscall.SIGINT && s != syscall.SIGQUIT {
		c.signal(s.(syscall.Signal))
	}
}
