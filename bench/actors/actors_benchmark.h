// Measures what the actor runtime itself costs, without network and disk: the floor under everything else.
#ifndef TROUPE_BENCH_ACTORS_ACTORS_BENCHMARK_H_
#define TROUPE_BENCH_ACTORS_ACTORS_BENCHMARK_H_

#include "bench/harness/bench_run.h"

namespace troupe {

// It needs about 1 GB. Our programs run with a worker for each core and mailboxes of the default size; every message is
// handled and counted, and each program checks its result. Beside each figure "actors.PROGRAM.UNIT" stands the figure
// with one worker (".w1") and, where config.peers has their programs, those of other runtimes (".erlang", ".actix"),
// each with the number of threads that is best for it. "actors.PROGRAM.ratio" says how many times as good as the best
// peer's our figure is. The main figures are:
//   actors.ping_pong.ns            a message of two actors that play one ball
//   actors.ring.ns                 a hop of one token through 100 actors
//   actors.counting_1.per_s        messages of one sender to one counter (actors.counting_8.per_s: of eight)
//   actors.spawn_stop.per_s        actors spawned by another, each told one message, at which it stops
//   actors.idle.bytes              resident memory of one of a million actors that have handled a message and wait, its
//                                  own 8 bytes of state apart; each run in a process of its own, the peers' once
//   actors.ask.us                  a round trip between actors, one after the other
//   actors.ask_outside.us          a round trip of a thread outside, one after the other
//   actors.ask_outside_sparse.us   the median round trip of a thread outside that asks once a millisecond
//   actors.payload_1gib.ns         a message with a SharedBuffer of 1 GiB (actors.payload_1kb.ns: of 1 kB)
//   actors.speedup.ratio           how much faster two workers than one do messages of 5 us to 64 actors
//   actors.idle_cpu.percent        CPU of a process in which 100,000 actors wait, of one core, after 1 s of quiet
// The others are mass spawning and fan-out (actors_savina.cc), the runtime's services (actors_services.cc), and
// scaling, pinning and busy-waiting (actors_placement.cc).
absl::Status RunActorsBenchmark(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_ACTORS_ACTORS_BENCHMARK_H_
