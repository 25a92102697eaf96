// The remote benchmark in proto.actor for Go. bench/actors/remote_pair.h describes the output and the workloads.
//
//	protoactor_remote_peer THREADS receive
//	protoactor_remote_peer THREADS send ADDRESS SECONDS WORKLOAD...
//
// The messages are protobuf's wrapper types, so no code has to be generated. One immutable message is sent every time.
package main

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	batch   = 1000 // tells between two requests for the count
	window  = 8    // unacknowledged batches
	callers = 64
	timeout = 5 * time.Second
)

var (
	root *actor.RootContext
	sink *actor.PID
	item = wrapperspb.Bytes(bytes.Repeat([]byte{'x'}, 100))
	told int64
)

func check(ok bool, what string) {
	if !ok {
		panic(what)
	}
}

func receive(address string) {
	var count int64
	_, err := root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *wrapperspb.BytesValue:
			if c.Sender() != nil {
				c.Respond(m)
			} else if len(m.Value) == len(item.Value) {
				count++
			}
		case *emptypb.Empty:
			c.Respond(wrapperspb.Int64(count))
		}
	}), "sink")
	check(err == nil, "the sink did not start")
	fmt.Println("address", address)
	select {}
}

func tellsPerSecond(length time.Duration) float64 {
	type ack struct {
		reply    *actor.Future
		expected int64
	}
	var pending []ack
	begin, before := time.Now(), told
	for sending := true; sending || len(pending) > 0; {
		if sending && len(pending) < window {
			for i := 0; i < batch; i++ {
				root.Send(sink, item)
			}
			told += batch
			pending = append(pending, ack{root.RequestFuture(sink, &emptypb.Empty{}, timeout), told})
			sending = time.Since(begin) < length
			continue
		}
		count, err := pending[0].reply.Result()
		check(err == nil && count.(*wrapperspb.Int64Value).Value == pending[0].expected, "tells were lost")
		pending = pending[1:]
	}
	return float64(told-before) / time.Since(begin).Seconds()
}

func ask() {
	reply, err := root.RequestFuture(sink, item, timeout).Result()
	check(err == nil && bytes.Equal(reply.(*wrapperspb.BytesValue).Value, item.Value), "an ask failed")
}

func asksPerSecond(length time.Duration) float64 {
	var asks atomic.Int64
	var done sync.WaitGroup
	done.Add(callers)
	begin := time.Now()
	for i := 0; i < callers; i++ {
		go func() {
			var count int64
			for ; count == 0 || time.Since(begin) < length; count++ {
				ask()
			}
			asks.Add(count)
			done.Done()
		}()
	}
	done.Wait()
	return float64(asks.Load()) / time.Since(begin).Seconds()
}

// Returns the sorted round-trip times, in microseconds.
func latencies(length time.Duration) []float64 {
	var all []float64
	begin := time.Now()
	for last := time.Duration(0); last < length; {
		ask()
		now := time.Since(begin)
		all = append(all, (now-last).Seconds()*1e6)
		last = now
	}
	slices.Sort(all)
	return all
}

func run(workload string, length time.Duration) {
	warmUp := length / 4
	switch workload {
	case "tell":
		tellsPerSecond(warmUp)
		fmt.Printf("tell.per_s %f\n", tellsPerSecond(length))
	case "ask_64":
		asksPerSecond(warmUp)
		fmt.Printf("ask_64.per_s %f\n", asksPerSecond(length))
	case "ask_1":
		latencies(warmUp)
		all := latencies(length)
		fmt.Printf("ask_1.p50_us %f\nask_1.p99_us %f\n", all[len(all)/2], all[len(all)*99/100])
	default:
		panic("no such workload: " + workload)
	}
}

func main() {
	threads, _ := strconv.Atoi(os.Args[1])
	runtime.GOMAXPROCS(threads)
	debug.SetGCPercent(400) // faster than the default
	quiet := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
	remote.NewRemote(system, remote.Configure("127.0.0.1", 0)).Start()
	root = system.Root
	if os.Args[2] == "receive" {
		receive(system.Address())
	}
	sink = actor.NewPID(os.Args[3], "sink")
	seconds, _ := strconv.ParseFloat(os.Args[4], 64)
	ask() // connects
	for _, workload := range os.Args[5:] {
		run(workload, time.Duration(seconds*1e9))
	}
}
