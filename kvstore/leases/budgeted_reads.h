// Reads for coroutines that serve clients. They stay within the node's memory for reads (read_memory.h).
#ifndef TROUPE_KVSTORE_LEASES_BUDGETED_READS_H_
#define TROUPE_KVSTORE_LEASES_BUDGETED_READS_H_

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "actor/message/await.h"
#include "actor/message/task.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/read_memory.h"
#include "kvstore/service/router.h"

namespace troupe {

// Awaits `load(bytes)`, whose result must not exceed that size. While `missing(result)` says that bytes were left out,
// it reserves more and loads again. With `max_bytes`, nothing may be left out.
template <typename Result, typename Load, typename Missing>
Task<Result> LoadWithinBudget(Router& router, size_t max_bytes, Instant deadline, ResultMemory& memory, Load load,
                              Missing missing) {
  const ReadMemory& node = router.read_memory();
  const ReadBudget& budget = memory.auxiliary ? node.auxiliary_values() : node.large_values();
  ValueAllowance allowed = node.AllowGet(max_bytes);
  memory.reservation = std::move(allowed.reservation);
  while (true) {
    {
      auto loading = load(allowed.bytes);
      absl::StatusOr<Result> result = co_await std::move(loading);
      const size_t more = result.ok() && allowed.bytes < max_bytes ? missing(*result) : 0;
      if (more == 0) co_return std::move(result);
      // The margin limits the repetitions for a result that keeps growing.
      allowed.bytes = std::min(allowed.bytes + 2 * more, max_bytes);
    }
    memory.reservation = nullptr;
    absl::StatusOr<ReadReservation> larger = co_await budget.Reserve(allowed.bytes, router.executor(), deadline);
    if (!larger.ok()) co_return larger.status();
    memory.reservation = *std::move(larger);
  }
}

// As Router::Read and ScanWithRetry of one tag.
Task<KeyReading> ReadWithinBudget(Router& router, const ReadKey& read, Instant deadline, ResultMemory& memory);
Task<ScanResult> ScanWithinBudget(Router& router, const ScanShard& scan, Instant deadline, ResultMemory& memory);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_BUDGETED_READS_H_
