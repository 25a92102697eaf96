package troupetest

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// supervisor runs the node $1 in the directory $2, until its input ends. That also happens when the test is killed. It
// must lead a process group of its own.
const supervisor = `
"$1" --data-dir="$2/data" --listen=127.0.0.1:0 --shards=1 --http=off --stop-timeout=1s </dev/null 2>"$2/log" &
exec >/dev/null
trap '' TERM
read -r _
kill -TERM 0
wait
rm -rf "$2"
`

type process struct {
	command   *exec.Cmd
	input     io.Closer
	directory string
	endpoint  string
}

func startProcess() (*process, error) {
	program, err := exec.LookPath(cmp.Or(os.Getenv("TROUPE_NODE"), "troupe-node"))
	if err != nil {
		return nil, fmt.Errorf("cannot find a node: %w; put troupe-node on the PATH or its path into TROUPE_NODE, "+
			"or use InProcess", err)
	}
	p := &process{}
	if p.directory, err = os.MkdirTemp("", "troupetest-"); err != nil {
		return nil, err
	}
	banner, err := p.launch(program)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(p.directory))
	}
	ready := make(chan string, 1)
	go readBanner(banner, ready)
	select {
	case p.endpoint = <-ready:
	case <-time.After(patience):
	}
	if p.endpoint == "" {
		defer p.stop()
		return nil, fmt.Errorf("%s has exited, or was not ready within %v; its log ends with:\n%s",
			program, patience, p.logTail())
	}
	return p, nil
}

func (p *process) launch(program string) (banner io.Reader, err error) {
	p.command = exec.Command("/bin/sh", "-c", supervisor, "troupetest", program, p.directory)
	// A setting such as TROUPE_JOIN would make it part of a real cluster.
	p.command.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "TROUPE_") })
	if err = leadProcessGroup(p.command); err != nil {
		return nil, err
	}
	if p.input, err = p.command.StdinPipe(); err != nil {
		return nil, err
	}
	if banner, err = p.command.StdoutPipe(); err != nil {
		return nil, err
	}
	return banner, p.command.Start()
}

// readBanner sends the node's address once it is ready, and closes the channel when the node has exited.
func readBanner(banner io.Reader, ready chan<- string) {
	defer close(ready)
	endpoint := ""
	for lines := bufio.NewScanner(banner); lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) > 1 && words[0] == "gRPC" {
			endpoint = words[1]
		} else if lines.Text() == "ready" {
			ready <- endpoint
			break
		}
	}
	_, _ = io.Copy(io.Discard, banner)
}

func (p *process) logTail() string {
	const maxBytes = 4 << 10
	log, err := os.ReadFile(filepath.Join(p.directory, "log"))
	if err != nil {
		return err.Error()
	}
	return string(log[max(0, len(log)-maxBytes):])
}

// stop kills a node that does not end by itself.
func (p *process) stop() {
	defer time.AfterFunc(drainTimeout, func() { killProcessGroup(p.command) }).Stop()
	p.input.Close()
	_ = p.command.Wait()
	_ = os.RemoveAll(p.directory)
}
