// Divides a node's processors into thread counts, and its memory into the limits of caches and queues. Pure.
#ifndef TROUPE_SERVER_RUNTIME_BUDGETS_H_
#define TROUPE_SERVER_RUNTIME_BUDGETS_H_

#include <cstddef>
#include <cstdint>

#include "kvstore/storage/storage_budget.h"
#include "kvstore/store/store_budget.h"
#include "server/rpc/rpc_server.h"

namespace troupe {

struct ThreadCounts {
  int workers = 1;
  // With 1, clients share the loop that accepts their connections.
  unsigned rpc_loops = 1;
  unsigned transport_loops = 2;
  // They check the passwords of etcd's clients at normal priority, so only their number protects other work.
  int hashing_threads = 1;
};

ThreadCounts ThreadCountsFor(int processors);

// Less memory gets the budgets of this much, which still admit the largest request and the largest response.
inline constexpr uint64_t kSmallestPlannedMemory = uint64_t{256} << 20;
// From here on every budget has its default.
inline constexpr uint64_t kLargestPlannedMemory = uint64_t{8} << 30;

// The limits are independent, and no workload reaches all of them at once. Nothing counts a process's total.
struct MemoryBudgets {
  StorageBudget storage;
  StoreBudget store;
  size_t max_log_bytes = 64 << 20;  // see ReplicaHost
  SessionLimits sessions;
  RpcLimits rpc;
  RpcLimits etcd_rpc;
  size_t lane_queue_bytes = 32 << 20;    // for each peer and lane
  size_t actor_call_bytes = 128 << 20;   // see CallRouter
  size_t http_buffer_bytes = 128 << 20;  // see HttpLimits
};

MemoryBudgets MemoryBudgetsFor(uint64_t memory_bytes);

// The storage budget of MemoryBudgetsFor, with the threads and memtables for so many processors.
StorageBudget StorageBudgetFor(int processors, uint64_t memory_bytes);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_BUDGETS_H_
