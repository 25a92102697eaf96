package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	clusterSize = 3
	patience    = 60 * time.Second
	// Generous, so that a slow disk lowers a result instead of failing it.
	callTimeout = 30 * time.Second
)

// web never uses a proxy, and keeps a connection for each caller.
var web = &http.Client{Timeout: callTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: callers}}

// process is a child that is killed when its part ends.
type process struct {
	name, log string
	pid       int
	input     io.Writer
	ended     chan struct{}
}

func (b *bench) start(name, program string, arguments ...string) (*process, error) {
	p := &process{name: name, log: filepath.Join(b.directory, name+".log"), ended: make(chan struct{})}
	log, err := os.Create(p.log)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	command := exec.Command(program, arguments...)
	command.Stdout, command.Stderr = log, log
	// The caller's variables must not change a server's settings. Restate's AWS library must not look for credentials.
	command.Env = append(slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "TROUPE_") || strings.HasPrefix(variable, "RESTATE_") ||
			strings.HasPrefix(variable, "ETCD_") || strings.Contains(strings.ToLower(variable), "_proxy=")
	}), "AWS_EC2_METADATA_DISABLED=true", "NODE_ENV=production", "RESTATE_LOGGING=WARN")
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if p.input, err = command.StdinPipe(); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	p.pid = command.Process.Pid
	go func() {
		_ = command.Wait()
		close(p.ended)
	}()
	b.atEnd(func() {
		_ = command.Process.Kill()
		<-p.ended
	})
	return p, nil
}

// awaitOutput returns all that the process has printed, once done accepts it.
func (p *process) awaitOutput(ctx context.Context, done func(string) bool) (output string, err error) {
	err = await(ctx, p.name+" answers", []*process{p}, func() error {
		content, err := os.ReadFile(p.log)
		if output = string(content); err == nil && !done(output) {
			err = fmt.Errorf("its output ends with %q", tail(output))
		}
		return err
	})
	return output, err
}

func (p *process) awaitReady(ctx context.Context) (string, error) {
	return p.awaitOutput(ctx, func(output string) bool { return strings.Contains("\n"+output, "\nready\n") })
}

func tail(text string) string { return text[max(0, len(text)-400):] }

func checkRunning(processes []*process) error {
	for _, p := range processes {
		select {
		case <-p.ended:
			output, _ := os.ReadFile(p.log)
			return fmt.Errorf("%s has ended, after printing %q", p.name, tail(string(output)))
		default:
		}
	}
	return nil
}

func pidsOf(processes []*process) (pids []int) {
	for _, p := range processes {
		pids = append(pids, p.pid)
	}
	return pids
}

// await repeats attempt until it succeeds, or one of the processes ends.
func await(ctx context.Context, what string, processes []*process, attempt func() error) error {
	for deadline := time.Now().Add(patience); ; {
		err := attempt()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v until %s: %w", patience, what, err)
		}
		if err := checkRunning(processes); err != nil {
			return err
		}
		if err := sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// freeAddresses is for servers whose configuration must name all ports in advance.
func freeAddresses(count int) (addresses []string, err error) {
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}

// fetch is a GET, or with a body a POST of JSON. header has names and values in turn.
func fetch(ctx context.Context, url, body string, header ...string) ([]byte, error) {
	method := http.MethodGet
	if body != "" {
		method, header = http.MethodPost, append(header, "Content-Type", "application/json")
	}
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(header, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := web.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(io.LimitReader(response.Body, 16<<20))
	if err == nil && response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s: %q", url, response.Status, tail(string(content)))
	}
	return content, err
}
