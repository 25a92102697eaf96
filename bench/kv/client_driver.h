// The C++ client's side of ./run bench messaging, which starts the cluster and alternates between the languages.
#ifndef TROUPE_BENCH_KV_CLIENT_DRIVER_H_
#define TROUPE_BENCH_KV_CLIENT_DRIVER_H_

#include <atomic>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace troupe::bench {

// Writes the benchmark's keys, and prints "ready". Then answers each line "set|get CALLERS SECONDS" on stdin with a run
// and a line "CALLS SECONDS P50_NS P99_NS". A failed call ends it.
absl::Status RunClientDriver(const std::vector<std::string>& endpoints, const std::atomic<bool>& stop);

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_KV_CLIENT_DRIVER_H_
