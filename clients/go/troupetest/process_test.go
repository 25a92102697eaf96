//go:build unix

package troupetest

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestMissingNodeIsExplained(t *testing.T) {
	t.Setenv("TROUPE_NODE", "")
	t.Setenv("PATH", t.TempDir())
	if _, err := startProcess(); !strings.Contains(fmt.Sprint(err), "TROUPE_NODE") {
		t.Fatal(err)
	}
}

func TestNodeThatFailsShowsItsLogAndLeavesNothing(t *testing.T) {
	program, temporary := filepath.Join(t.TempDir(), "node"), t.TempDir()
	check(t, os.WriteFile(program, []byte("#!/bin/sh\necho \"no disk$TROUPE_JOIN.\" >&2\n"), 0o700))
	t.Setenv("TROUPE_NODE", program)
	t.Setenv("TROUPE_JOIN", " and a seed")
	t.Setenv("TMPDIR", temporary)
	_, err := startProcess()
	if left, _ := os.ReadDir(temporary); !strings.Contains(fmt.Sprint(err), "no disk.") || len(left) > 0 {
		t.Fatal(err, left)
	}
}

func TestKilledTestLeavesNothing(t *testing.T) {
	if os.Getenv("TO_BE_KILLED") != "" {
		fmt.Println(StartNode(t).Endpoint)
		time.Sleep(patience)
		return
	}
	if _, err := exec.LookPath("troupe-node"); err != nil && os.Getenv("TROUPE_NODE") == "" {
		t.Skip("set TROUPE_NODE to test against a real node")
	}
	temporary := t.TempDir()
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "TO_BE_KILLED=yes", "TMPDIR="+temporary)
	output, err := child.StdoutPipe()
	check(t, err)
	check(t, child.Start())
	defer child.Wait()
	defer child.Process.Kill()
	line, err := bufio.NewReader(output).ReadString('\n')
	check(t, err)
	conn, err := net.Dial("tcp", strings.TrimSpace(line))
	check(t, err)
	defer conn.Close()
	check(t, child.Process.Kill())
	// The directory is removed after the node has exited.
	for deadline := time.Now().Add(patience); ; time.Sleep(settlePoll) {
		if left, _ := os.ReadDir(temporary); len(left) == 0 {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(left)
		}
	}
}
