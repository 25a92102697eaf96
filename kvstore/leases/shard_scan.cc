#include "kvstore/leases/shard_scan.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "kvstore/service/kv_wire.h"
#include "kvstore/service/router.h"
#include "kvstore/store/task_runner.h"

namespace troupe {

Task<ScanResult> ScanWithRetry(Router& router, std::optional<ShardId> shard, ScanShard scan, Instant deadline) {
  constexpr Duration kMaxPause = absl::Milliseconds(50);
  Executor& executor = router.executor();
  for (Duration pause = absl::Milliseconds(2);; pause = std::min(2 * pause, kMaxPause)) {
    const Duration left = deadline - executor.Now();
    Future<ScanResult> scanning = shard.has_value() ? router.Scan(*shard, scan, left) : router.ScanByTag(scan, left);
    absl::StatusOr<ScanResult> result = co_await std::move(scanning);
    if (result.ok()) co_return std::move(result);
    const Instant retry = executor.Now() + pause;
    if (!absl::IsResourceExhausted(result.status()) || retry + kMaxPause >= deadline) {
      co_return AsReadError(result.status());
    }
    co_await SleepUntil(executor, retry);
  }
}

}  // namespace troupe
