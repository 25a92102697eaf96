// Tests a server of etcd's API with etcd's own Go packages. The tests in tests/process/etcd start the servers.
//
//	driver descriptors <FILE                                  compares a FileDescriptorProto with etcd's
//	driver random -etcd=ADDRESS -seed=N -steps=N ADDRESS...   sends random requests to etcd and the nodes, and compares
//	driver auth -etcd=ADDRESS -seed=N -steps=N ADDRESS        the same with random users and roles, and one node
//	driver scripted -etcd=ADDRESS ADDRESS...                  the same with large requests, limits and expiry
//	driver history -seed=N -output=FILE ADDRESS...            records a history for tests/porcupine until stdin ends
//
// All servers must be empty at the start. The exit code is 0 if every check passes.
package main

import (
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"time"
)

// Only a server that hangs takes this long.
const deadline = time.Minute

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func main() {
	log.SetFlags(0)
	const usage = "usage: driver descriptors|random|auth|scripted|history [FLAG...] [ADDRESS...]"
	etcd := flag.String("etcd", "", "the address of the etcd to compare with")
	seed := flag.Uint64("seed", 1, "fixes the requests")
	steps := flag.Int("steps", 1000, "the number of random requests")
	output := flag.String("output", "history.json", "where to write the history")
	if len(os.Args) < 2 {
		log.Fatal(usage)
	}
	check(flag.CommandLine.Parse(os.Args[2:]))
	switch os.Args[1] {
	case "descriptors":
		compareDescriptors(os.Stdin)
	case "random":
		compareRandom(connectPair(*etcd, flag.Args()), *seed, *steps)
	case "auth":
		compareAuth(connectPair(*etcd, flag.Args()), *seed, *steps)
	case "scripted":
		compareScripted(connectPair(*etcd, flag.Args()))
	case "history":
		recordHistory(flag.Args(), *seed, *output)
	default:
		log.Fatal(usage)
	}
}
