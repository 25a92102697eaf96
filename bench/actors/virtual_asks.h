// Asks of non-durable virtual actors, compared with Pekko Cluster Sharding. In both, the callers run inside the nodes.
//
// Each node reads commands "SECONDS CALLERS" from its FIFO, DIRECTORY/NAME.fifo. Its callers then each ask random ones
// of 10,000 actors in a loop, with a 100-byte payload that the reply returns. The node prints "asks_per_s VALUE", or
// exits with an error if an ask fails. The peer is started as PROGRAM THREADS FIFO [SEED], and prints "address SEED".
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_ASKS_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_ASKS_H_

#include "absl/status/status.h"
#include "bench/actors/virtual_run.h"

namespace troupe::bench {

absl::Status MeasureAsks(const VirtualRun& run);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_ASKS_H_
