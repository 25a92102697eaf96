// A driver like those of clients/conformance, for etcd or NATS. It has only what ./run bench features needs: connect,
// and the commands of scripts.
//
//	peerdriver etcd|nats
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"sync"
	"time"
)

type object = map[string]any

// command has the arguments of all operations.
type command struct {
	ID        int
	Op        string
	TimeoutMs int64 `json:"timeout_ms"`
	Endpoints []string
	Scripts   [][]command

	Stream, Count int

	Key, Value               []byte
	Keys                     [][]byte
	Prefix                   prefix
	Writes, Compare, Success []command
	Version                  int64 `json:",string"`
	TTLMs                    int64 `json:"ttl_ms"`
	Granted                  bool
	Name                     string

	Topic, Pattern, Consumer string
	Data                     [][]byte
	Messages                 []struct{ Data []byte }
}

// prefix is bytes, except that a watch has a boolean of that name. Scripts always set that.
type prefix []byte

func (p *prefix) UnmarshalJSON(text []byte) error {
	if string(text) == "true" {
		return nil
	}
	return json.Unmarshal(text, (*[]byte)(p))
}

// caller runs the commands of one script.
type caller func(context.Context, command) (object, error)

// output keeps the replies and events until flush.
type output struct {
	mutex   sync.Mutex
	changed sync.Cond
	lines   []object
	events  map[int]int // their number, by stream
}

func (o *output) reply(c command, reply object, err error) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if err != nil {
		o.lines = append(o.lines, object{"id": c.ID, "error": object{"message": err.Error()}})
	} else {
		o.lines = append(o.lines, object{"id": c.ID, "ok": reply})
	}
}

func (o *output) emit(stream int, event object) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.lines = append(o.lines, object{"stream": stream, "event": event})
	o.events[stream]++
	o.changed.Broadcast()
}

func (o *output) awaitEvents(stream, count int) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	for o.events[stream] < count {
		o.changed.Wait()
	}
}

func (o *output) flush(to *json.Encoder) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	for _, line := range o.lines {
		check(to.Encode(line))
	}
	o.lines = nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func play(script []command, call caller, out *output) {
	for _, c := range script {
		if c.Op == "await_events" {
			out.awaitEvents(c.Stream, c.Count)
			out.reply(c, nil, nil)
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.TimeoutMs)*time.Millisecond)
		reply, err := call(ctx, c)
		cancel()
		out.reply(c, reply, err)
	}
}

func main() {
	connect := map[string]func([]string, *output) func(int) caller{"etcd": connectEtcd, "nats": connectNATS}[os.Args[1]]
	out := &output{events: map[int]int{}}
	out.changed.L = &out.mutex
	stdout := bufio.NewWriter(os.Stdout)
	commands, replies := json.NewDecoder(os.Stdin), json.NewEncoder(stdout)

	var callerOf func(script int) caller
	var plays []func()
	for {
		var c command
		err := commands.Decode(&c)
		if err == io.EOF {
			return
		}
		check(err)
		switch c.Op {
		case "connect":
			callerOf = connect(c.Endpoints, out)
		case "load":
			plays = nil
			for i, script := range c.Scripts {
				call := callerOf(i)
				plays = append(plays, func() { play(script, call, out) })
			}
		case "play":
			var callers sync.WaitGroup
			for _, each := range plays {
				callers.Go(each)
			}
			callers.Wait()
		case "flush":
			out.flush(replies)
		}
		check(replies.Encode(object{"id": c.ID, "ok": object{}}))
		check(stdout.Flush())
	}
}
