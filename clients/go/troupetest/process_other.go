//go:build !unix

package troupetest

import (
	"errors"
	"os/exec"
)

func leadProcessGroup(*exec.Cmd) error {
	return errors.New("troupe-node does not run on this operating system; use InProcess")
}

func killProcessGroup(*exec.Cmd) {}
