#include "server/runtime/budgets.h"

#include <algorithm>

#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

constexpr unsigned kProcessorsPerLoop = 4;
constexpr unsigned kMaxRpcLoops = 8;
// The first loop is reserved for gossip and heartbeats. A third takes snapshots off the Raft loop.
constexpr unsigned kMinTransportLoops = 2;
constexpr unsigned kMaxTransportLoops = 3;
constexpr int kMaxHashingThreads = 4;
// One thread each for state writes, flushes and compactions keeps up with this many processors.
constexpr int kMaxProcessorsOfSerialStorage = 4;
constexpr int kProcessorsPerCompaction = 4;
constexpr int kMaxCompactionThreads = 4;

// A compressed request counts twice while it is inflated, and gzip may add a little.
constexpr size_t kRequestBytesOfOneConnection = 2 * kMaxRequestBytes + (1 << 20);
// What is read ahead of a caller, and the largest response on top. A stream's buffer may be twice what is unsent.
constexpr size_t kAnswerBytesOfOneConnection = 8 << 20;
constexpr size_t kStreamBytesOfOneConnection = 2 * kAnswerBytesOfOneConnection;
// A connection may have an eighth in flight. Its client queues the rest.
constexpr size_t kEtcdCalls = 16'384;

size_t& AmountOf(Amounts& amounts, Held kind) { return amounts[static_cast<size_t>(kind)]; }

}  // namespace

ThreadCounts ThreadCountsFor(int processors) {
  const unsigned loops = static_cast<unsigned>(processors) / kProcessorsPerLoop;
  return {.workers = processors,
          .rpc_loops = std::clamp(loops, 1u, kMaxRpcLoops),
          .transport_loops = std::clamp(loops, kMinTransportLoops, kMaxTransportLoops),
          .hashing_threads = std::clamp(processors / 2, 1, kMaxHashingThreads)};
}

MemoryBudgets MemoryBudgetsFor(uint64_t memory_bytes) {
  const uint64_t memory = std::max(memory_bytes, kSmallestPlannedMemory);
  // Lowers a default to one unit for each `memory_per_unit` bytes of memory.
  const auto scale = [memory](size_t& limit, uint64_t memory_per_unit, size_t at_least = 0) {
    limit = std::min(std::max<size_t>(memory / memory_per_unit, at_least), limit);
  };
  MemoryBudgets budgets;
  scale(budgets.storage.block_cache_bytes, 8);
  scale(budgets.storage.row_cache_bytes, 128);
  scale(budgets.storage.state_memtable_bytes, 32);
  scale(budgets.storage.log_memtable_bytes, 64);

  scale(budgets.max_log_bytes, 32);
  scale(budgets.store.queued_log_bytes, 32);
  scale(budgets.store.raft_inbox_bytes, 32);
  // Above the largest batch, or large writes would leave no gap for the entries of moves, expiry and checksums.
  scale(budgets.store.uncommitted_bytes, 512, kMaxPageBytes + memory / 1024);
  scale(budgets.store.unapplied_bytes, 1024);
  scale(budgets.store.snapshot_import_bytes, 128);
  scale(budgets.store.snapshot_window_bytes, 64);
  scale(budgets.store.listings, 128 << 20);
  scale(budgets.store.scans, 64 << 20);
  scale(budgets.store.read_bytes, 16);
  scale(budgets.store.shard_queue_bytes, 16);
  scale(budgets.store.etcd_reply_bytes, 16);
  scale(budgets.store.active_actor_bytes, 8);
  scale(budgets.lane_queue_bytes, 32);

  scale(budgets.sessions.bytes, 32);
  scale(budgets.sessions.calls, 64 << 10);
  scale(budgets.sessions.read_ahead_bytes, 256);
  scale(budgets.actor_call_bytes, 32);
  scale(budgets.http_buffer_bytes, 16);

  RpcLimits& rpc = budgets.rpc;
  // One connection must leave some to the others.
  scale(AmountOf(rpc.held, Held::kRequestBytes), 32, kRequestBytesOfOneConnection + memory / 64);
  scale(AmountOf(rpc.held, Held::kAnswerBytes), 32, kAnswerBytesOfOneConnection + memory / 64);
  scale(AmountOf(rpc.held, Held::kStreamBytes), 16, kStreamBytesOfOneConnection + memory / 32);
  AmountOf(rpc.min_connection_share, Held::kRequestBytes) = kRequestBytesOfOneConnection;
  AmountOf(rpc.min_connection_share, Held::kAnswerBytes) = kAnswerBytesOfOneConnection;
  AmountOf(rpc.min_connection_share, Held::kStreamBytes) = kStreamBytesOfOneConnection;

  // etcd's clients are few and large, and do not retry after an overload. So one address may hold half of the calls and
  // request bytes, and one connection the largest reply.
  RpcLimits& etcd = budgets.etcd_rpc = rpc;
  AmountOf(etcd.held, Held::kCalls) = kEtcdCalls;
  for (const Held kind : {Held::kCalls, Held::kRequestBytes}) {
    size_t& share = AmountOf(etcd.min_connection_share, kind);
    share = std::max(share, AmountOf(etcd.held, kind) / 4);
  }
  AmountOf(etcd.min_connection_share, Held::kAnswerBytes) += budgets.store.etcd_reply_bytes;
  AmountOf(etcd.held, Held::kAnswerBytes) += budgets.store.etcd_reply_bytes;
  return budgets;
}

StorageBudget StorageBudgetFor(int processors, uint64_t memory_bytes) {
  StorageBudget budget = MemoryBudgetsFor(memory_bytes).storage;
  if (processors <= kMaxProcessorsOfSerialStorage) return budget;
  budget.concurrent_state_writes = true;
  budget.compaction_threads = std::clamp(processors / kProcessorsPerCompaction, 2, kMaxCompactionThreads);
  if (memory_bytes >= kLargestPlannedMemory) ++budget.state_memtables;
  // One for each memtable that can be full while writes go on: the log store's, and all of the state store's but one.
  budget.flush_threads = budget.state_memtables;
  return budget;
}

}  // namespace troupe
