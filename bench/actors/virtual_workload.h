// Troupe's side of the virtual benchmark's non-durable asks, which virtual_benchmark.h describes.
#ifndef TROUPE_BENCH_ACTORS_VIRTUAL_WORKLOAD_H_
#define TROUPE_BENCH_ACTORS_VIRTUAL_WORKLOAD_H_

#include "troupe/node.h"

namespace troupe::remote_bench {

// Adds the virtual type "echo", and the flag --commands=DIRECTORY, which starts the callers.
void AddVirtualWorkload(App& app);

}  // namespace troupe::remote_bench

#endif  // TROUPE_BENCH_ACTORS_VIRTUAL_WORKLOAD_H_
