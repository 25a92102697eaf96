//go:build unix

package troupetest

import (
	"os/exec"
	"syscall"
)

// leadProcessGroup also keeps Ctrl-C from ending the supervisor before it has cleaned up.
func leadProcessGroup(command *exec.Cmd) error {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return nil
}

func killProcessGroup(command *exec.Cmd) { _ = syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
