// The programs of the actor benchmark in proto.actor for Go, for `troupe-bench actors`:
// protoactor_peer THREADS SECONDS PROGRAM...
// Prints one line "PROGRAM VALUE" for each; the units are those of the figures of the same names.
//
// They are written as one writes for speed there: messages go by pointer, and those without fields are made once. A
// bounded mailbox lets the sender's goroutine spin and yield while there is no room. The questions from outside come
// from the main goroutine, as in any program in Go, so often no thread has to be woken for the answer.
package main

import (
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

const (
	chunk    = 100_000         // operations between two looks at the clock
	places   = 1024            // the size of a bounded mailbox, and
	deadline = 5 * time.Second // the deadline of an ask, as they are in Troupe by default
)

var (
	system  *actor.ActorSystem
	seconds float64
)

func check(ok bool, what string) {
	if !ok {
		panic(what)
	}
}

func spawn(receive func(actor.Context), options ...actor.PropsOption) *actor.PID {
	return system.Root.Spawn(actor.PropsFromFunc(receive, options...))
}

// Lets start begin something that reports an end so many times, and waits for that.
func wait(ends int, start func(*sync.WaitGroup)) {
	var done sync.WaitGroup
	done.Add(ends)
	start(&done)
	done.Wait()
}

// Repeats run, which does so many operations, and returns the seconds of one. The first run warms up.
func timeEach(operations int64, run func()) float64 {
	run()
	begin := time.Now()
	for count := int64(0); ; {
		run()
		count += operations
		if took := time.Since(begin).Seconds(); took >= seconds {
			return took / float64(count)
		}
	}
}

// A ball that goes around as often as it says.
type next struct{ player *actor.PID }
type ball struct {
	hops int64
	done *sync.WaitGroup
}

func player() func(actor.Context) {
	var to *actor.PID
	return func(c actor.Context) {
		switch m := c.Message().(type) {
		case *ball:
			if m.hops == 1 {
				m.done.Done()
			} else {
				c.Send(to, &ball{m.hops - 1, m.done})
			}
		case *next:
			to = m.player
		}
	}
}

func perHop(players int) float64 {
	var ring []*actor.PID
	for i := 0; i < players; i++ {
		ring = append(ring, spawn(player()))
	}
	for i, p := range ring {
		system.Root.Send(p, &next{ring[(i+1)%players]})
	}
	return timeEach(chunk, func() {
		wait(1, func(done *sync.WaitGroup) { system.Root.Send(ring[0], &ball{chunk, done}) })
	})
}

// Senders that count up a counter.
type count struct{}
type total struct{}
type sendMany struct {
	messages int
	done     *sync.WaitGroup
}

func perCount(senders int, options ...actor.PropsOption) float64 {
	var counted int64
	counter := spawn(func(c actor.Context) {
		switch c.Message().(type) {
		case *count:
			counted++
		case *total:
			c.Respond(counted)
		}
	}, options...)
	one := &count{}
	var all []*actor.PID
	for i := 0; i < senders; i++ {
		all = append(all, spawn(func(c actor.Context) {
			if m, ok := c.Message().(*sendMany); ok {
				for i := 0; i < m.messages; i++ {
					c.Send(counter, one)
				}
				// The answer comes after all messages that this actor has sent.
				_, err := c.RequestFuture(counter, &total{}, deadline).Result()
				check(err == nil, "no total")
				m.done.Done()
			}
		}))
	}
	var sent int64
	each := timeEach(chunk, func() {
		wait(senders, func(done *sync.WaitGroup) {
			for _, s := range all {
				system.Root.Send(s, &sendMany{chunk / senders, done})
			}
		})
		sent += chunk
	})
	handled, err := system.Root.RequestFuture(counter, &total{}, deadline).Result()
	check(err == nil && handled.(int64) == sent, "messages were lost")
	return each
}

// Actors that live for one message.
type die struct{}
type breed struct{ done *sync.WaitGroup }

func perLife() float64 {
	const mostAlive = 1000
	var ended atomic.Int64
	now := &die{}
	mayfly := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*die); ok {
			ended.Add(1)
			c.Stop(c.Self())
		}
	})
	breeder := spawn(func(c actor.Context) {
		m, ok := c.Message().(*breed)
		if !ok {
			return
		}
		before := ended.Load()
		for i := int64(0); i < chunk; i++ {
			for i-(ended.Load()-before) >= mostAlive {
				runtime.Gosched()
			}
			c.Send(system.Root.Spawn(mayfly), now)
		}
		for ended.Load()-before < chunk {
			runtime.Gosched()
		}
		m.done.Done()
	})
	return timeEach(chunk, func() {
		wait(1, func(done *sync.WaitGroup) { system.Root.Send(breeder, &breed{done}) })
	})
}

// The resident memory, once the collector has given back what nobody uses.
func residentBytes() float64 {
	debug.FreeOSMemory()
	text, err := os.ReadFile("/proc/self/statm")
	check(err == nil, "no statm")
	pages, _ := strconv.ParseFloat(strings.Fields(string(text))[1], 64)
	return 4096 * pages
}

// Actors that wait.
type wake struct{}

// The resident memory of one of many actors that have handled a message and wait, without our address of it.
func idleBytes(actors int64) float64 {
	var woken atomic.Int64
	now := &wake{}
	before := residentBytes()
	sleepers := make([]*actor.PID, actors)
	for i := range sleepers {
		var number int64 // the state of the actor
		sleepers[i] = spawn(func(c actor.Context) {
			if _, ok := c.Message().(*wake); ok {
				number += woken.Add(1)
			}
		})
		system.Root.Send(sleepers[i], now)
		for int64(i)-woken.Load() > 1000 {
			runtime.Gosched()
		}
	}
	for woken.Load() < actors {
		runtime.Gosched()
	}
	bytes := (residentBytes()-before)/float64(actors) - 8
	runtime.KeepAlive(sleepers)
	return bytes
}

// Questions.
type question struct{ number int64 }
type interview struct{ done *sync.WaitGroup }

func oracle() *actor.PID {
	return spawn(func(c actor.Context) {
		if m, ok := c.Message().(*question); ok {
			c.Respond(m.number)
		}
	})
}

func ask(from actor.SenderContext, to *actor.PID, number int64) {
	answer, err := from.RequestFuture(to, &question{number}, deadline).Result()
	check(err == nil && answer.(int64) == number, "wrong answer")
}

func perAsk() float64 {
	to := oracle()
	asker := spawn(func(c actor.Context) {
		if m, ok := c.Message().(*interview); ok {
			for i := int64(0); i < chunk; i++ {
				ask(c, to, i)
			}
			m.done.Done()
		}
	})
	return timeEach(chunk, func() {
		wait(1, func(done *sync.WaitGroup) { system.Root.Send(asker, &interview{done}) })
	})
}

func perAskOutside() float64 {
	to := oracle()
	return timeEach(100, func() {
		for i := int64(0); i < 100; i++ {
			ask(system.Root, to, i)
		}
	})
}

func medianSparseAsk() float64 {
	to := oracle()
	var each []float64
	for end := time.Now().Add(time.Duration(seconds * 1e9)); len(each) == 0 || time.Now().Before(end); {
		time.Sleep(time.Millisecond)
		begin := time.Now()
		ask(system.Root, to, 1)
		each = append(each, time.Since(begin).Seconds())
	}
	slices.Sort(each)
	return each[len(each)/2]
}

func run(program string) float64 {
	bounded := actor.WithMailbox(actor.Bounded(places))
	switch program {
	case "idle":
		return idleBytes(100_000)
	case "ping_pong":
		return 1e9 * perHop(2)
	case "ring":
		return 1e9 * perHop(100)
	case "counting_1":
		return 1 / perCount(1, bounded)
	case "counting_8":
		return 1 / perCount(8, bounded)
	case "counting_8_unbounded":
		return 1 / perCount(8)
	case "spawn_stop":
		return 1 / perLife()
	case "ask":
		return 1e6 * perAsk()
	case "ask_outside":
		return 1e6 * perAskOutside()
	case "ask_outside_sparse":
		return 1e6 * medianSparseAsk()
	}
	panic("no such program: " + program)
}

func main() {
	threads, _ := strconv.Atoi(os.Args[1])
	seconds, _ = strconv.ParseFloat(os.Args[2], 64)
	runtime.GOMAXPROCS(threads)
	quiet := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	system = actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
	for _, program := range os.Args[3:] {
		fmt.Printf("%s %.6f\n", program, run(program))
	}
}
