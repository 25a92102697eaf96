// The parts of the virtual benchmark that call the built-in durable `counter`. Each starts a new cluster.
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_DURABLE_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_DURABLE_H_

#include "absl/status/status.h"
#include "bench/actors/virtual_run.h"

namespace troupe::bench {

// Writes to 10,000 actors, or to a single one, alternating with the store's sets.
absl::Status MeasureDurableWrites(const VirtualRun& run);
absl::Status MeasureHotActor(const VirtualRun& run);
// How much the nodes' resident memory grows when a million stored actors are activated.
absl::Status MeasureActorMemory(const VirtualRun& run);
// The time from killing a node to the replies of actors that it owned.
absl::Status MeasureOwnerFailover(const VirtualRun& run);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_DURABLE_H_
