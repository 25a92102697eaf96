#include "kvstore/leases/shard_scan.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"

namespace troupe {

Task<ScanResult> ScanWithRetry(Router& router, ShardId shard, ScanShard scan, Instant deadline) {
  constexpr Duration kMaxPause = absl::Milliseconds(50);
  Executor& executor = router.executor();
  for (Duration pause = absl::Milliseconds(2);; pause = std::min(2 * pause, kMaxPause)) {
    absl::StatusOr<ScanResult> result = co_await router.Scan(shard, scan, deadline - executor.Now());
    if (result.ok()) co_return std::move(result);
    const Instant retry = executor.Now() + pause;
    if (!absl::IsResourceExhausted(result.status()) || retry + kMaxPause >= deadline) {
      co_return AsReadError(result.status());
    }
    co_await SleepUntil(executor, retry);
  }
}

Task<ScanResult> ScanWithinBudget(Router& router, ShardId shard, ScanShard scan, Instant deadline,
                                  ReadReservation* reservation) {
  const size_t wanted = scan.request.max_bytes;
  ValueAllowance allowed = router.read_memory().AllowGet(wanted);
  *reservation = std::move(allowed.reservation);
  while (allowed.bytes < wanted) {
    ScanShard smaller = scan;
    smaller.request.max_bytes = smaller.request.max_value_bytes = allowed.bytes;
    absl::StatusOr<ScanResult> page = co_await ScanWithRetry(router, shard, smaller, deadline);
    if (!page.ok()) co_return page.status();
    size_t missing = page->more && page->entries.size() < scan.request.max_entries ? wanted : 0;
    for (const KeyRecord& row : page->entries) missing += row.left_out_bytes;
    if (missing == 0) co_return std::move(page);
    page->entries.clear();
    *reservation = nullptr;
    allowed.bytes = std::min(allowed.bytes + 2 * missing, wanted);
    absl::StatusOr<ReadReservation> larger =
        co_await router.read_memory().large_values().Reserve(allowed.bytes, router.executor(), deadline);
    if (!larger.ok()) co_return larger.status();
    *reservation = *std::move(larger);
  }
  co_return co_await ScanWithRetry(router, shard, scan, deadline);
}

}  // namespace troupe
