#include "kvstore/leases/budgeted_reads.h"

#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/shard_scan.h"

namespace troupe {

Task<KeyReading> ReadWithinBudget(Router& router, const ReadKey& read, Instant deadline, ResultMemory& memory) {
  const auto load = [&router, read, deadline](size_t bytes) {
    ReadKey limited = read;
    if (bytes < kMaxValueBytes) limited.max_value_bytes = bytes;
    return router.Read(std::move(limited), deadline - router.executor().Now());
  };
  const auto missing = [](const KeyReading& reading) { return reading.left_out_bytes; };
  return LoadWithinBudget<KeyReading>(router, kMaxValueBytes, deadline, memory, load, missing);
}

Task<ScanResult> ScanWithinBudget(Router& router, const ScanShard& scan, Instant deadline, ResultMemory& memory) {
  const size_t max_bytes = scan.request.max_bytes;
  const auto load = [&router, scan, deadline, max_bytes](size_t bytes) {
    ScanShard limited = scan;
    if (bytes < max_bytes) limited.request.max_bytes = limited.request.max_value_bytes = bytes;
    return ScanWithRetry(router, kShardOfTag, std::move(limited), deadline);
  };
  const auto missing = [max_bytes, max_entries = scan.request.max_entries](const ScanResult& page) {
    size_t bytes = page.more && page.entries.size() < max_entries ? max_bytes : 0;
    for (const KeyRecord& row : page.entries) bytes += row.left_out_bytes;
    return bytes;
  };
  return LoadWithinBudget<ScanResult>(router, max_bytes, deadline, memory, load, missing);
}

}  // namespace troupe
