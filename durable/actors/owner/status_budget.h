// Keeps the status calls of a node's clients from using up what other calls need: the places in the router and the task
// runner, and in the shards' queues of reads.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_STATUS_BUDGET_H_
#define TROUPE_DURABLE_ACTORS_OWNER_STATUS_BUDGET_H_

#include <cstddef>

#include "kvstore/replica/host/read_budget.h"

namespace troupe::durable {

// Thread-safe.
struct StatusBudget {
  static constexpr size_t kBytesOfRead = 256 << 10;

  // A call takes 1 from one of these.
  ReadBudget waiting_calls{16384};
  ReadBudget other_calls{8192};
  // One commit may release all waiters. The queue of this budget has space for them.
  ReadBudget reads{128 * kBytesOfRead};
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_STATUS_BUDGET_H_
