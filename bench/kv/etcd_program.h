// Finds the etcd server that the benchmarks compare with.
#ifndef TROUPE_BENCH_KV_ETCD_PROGRAM_H_
#define TROUPE_BENCH_KV_ETCD_PROGRAM_H_

#include <string>

#include "absl/status/statusor.h"
#include "bench/harness/bench_run.h"

namespace troupe {

// Returns the path that --etcd names, or else that of Debian's etcd, and adds its version to the report. The path is
// empty if there is neither. It fails if the program prints no version: with kInvalidArgument if --etcd named it.
absl::StatusOr<std::string> FindEtcd(const BenchRun& run);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_ETCD_PROGRAM_H_
