#ifndef TROUPE_BENCH_KV_DISK_LOAD_H_
#define TROUPE_BENCH_KV_DISK_LOAD_H_

#include <atomic>
#include <string>

#include "absl/time/time.h"
#include "bench/harness/load_result.h"

namespace troupe {

// Appends 128 bytes to a file of its own in `directory` and calls fdatasync, again and again: the least that a durable
// write of a key and its value can cost there. The file is removed at the end. Ends early once `stop` is set or an
// append has failed.
LoadResult RunSyncedAppends(const std::string& directory, absl::Duration duration, const std::atomic<bool>& stop);

// Writes to the disk of `directory` what waits in memory for it, so that this does not slow down the next measurement.
void SettleDisk(const std::string& directory);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_DISK_LOAD_H_
