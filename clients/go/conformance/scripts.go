package main

import (
	"context"
	"sync"

	troupe "troupe.invalid/troupe.git/clients/go"
)

// recording keeps the output from load to flush, so that no JSON is written while the scripts are timed.
type recording struct {
	scripts [][]command

	mutex   sync.Mutex
	changed *sync.Cond
	lines   []object
	events  map[int]int // their number, by stream
}

func newRecording(scripts [][]command) *recording {
	r := &recording{scripts: scripts, events: map[int]int{}}
	r.changed = sync.NewCond(&r.mutex)
	return r
}

func (r *recording) add(line object) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.lines = append(r.lines, line)
	if stream, isEvent := line["stream"].(int); isEvent {
		r.events[stream]++
		r.changed.Broadcast()
	}
}

func (r *recording) awaitEvents(stream, count int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for r.events[stream] < count {
		r.changed.Wait()
	}
}

// runScripts runs the commands load, play and flush.
func (d *driver) runScripts(c command) {
	switch c.Op {
	case "load":
		d.recording.Store(newRecording(c.Scripts))
	case "play":
		var callers sync.WaitGroup
		for _, script := range d.recording.Load().scripts {
			callers.Go(func() { d.play(script) })
		}
		callers.Wait()
	case "flush":
		r := d.recording.Swap(nil)
		r.mutex.Lock()
		defer r.mutex.Unlock()
		for _, line := range r.lines {
			d.print(line)
		}
	}
	d.print(object{"id": c.ID, "ok": object{}})
}

func (d *driver) play(script []command) {
	var granted uint64
	for _, c := range script {
		if c.Granted {
			c.Lease = granted
		}
		if lease, isGrant := d.run(c)["lease"].(string); isGrant {
			granted = decode[uint64]([]byte(lease))
		}
	}
}

func tally(ctx context.Context, client *troupe.Client, c command) (object, error) {
	entries := client.List(ctx, c.prefix(), troupe.ListOptions{})
	if c.Scan {
		entries = client.Scan(ctx, c.prefix(), troupe.ScanOptions{})
	}
	var count, bytes int
	var last troupe.Entry
	for entry, err := range entries {
		if err != nil {
			return nil, err
		}
		count, bytes, last = count+1, bytes+len(entry.Value), entry
	}
	return object{"count": count, "bytes": bytes, "key": []byte(last.Key), "value": bytesOf(last.Value)}, nil
}
