#include "server/runtime/budgets.h"

#include <tuple>
#include <vector>

#include "cluster/app/call_router.h"
#include "cluster/transport/lane_queue.h"
#include "gtest/gtest.h"
#include "server/runtime/resources.h"

namespace troupe {
namespace {

std::vector<size_t> LimitsIn(const MemoryBudgets& budgets) {
  std::vector<size_t> limits = {budgets.storage.block_cache_bytes,
                                budgets.storage.row_cache_bytes,
                                budgets.storage.state_memtable_bytes,
                                budgets.storage.log_memtable_bytes,
                                budgets.store.queued_log_bytes,
                                budgets.store.raft_inbox_bytes,
                                budgets.store.snapshot_import_bytes,
                                budgets.store.snapshot_window_bytes,
                                budgets.store.uncommitted_bytes,
                                budgets.store.unapplied_bytes,
                                budgets.store.listings,
                                budgets.store.scans,
                                budgets.store.read_bytes,
                                budgets.max_log_bytes,
                                budgets.sessions.calls,
                                budgets.sessions.bytes,
                                budgets.sessions.read_ahead_bytes,
                                budgets.lane_queue_bytes,
                                budgets.actor_call_bytes,
                                budgets.http_buffer_bytes};
  for (const Held kind : {Held::kRequestBytes, Held::kAnswerBytes, Held::kStreamBytes}) {
    limits.push_back(budgets.rpc.held[static_cast<size_t>(kind)]);
  }
  return limits;
}

TEST(BudgetsTest, PlentyOfMemoryGetsTheDefaults) {
  for (const uint64_t memory : {kLargestPlannedMemory, UINT64_MAX}) {
    const MemoryBudgets budgets = MemoryBudgetsFor(memory);
    EXPECT_EQ(LimitsIn(budgets), LimitsIn({}));
    EXPECT_EQ(budgets.lane_queue_bytes, LaneQueue::LimitsOf(Lane::kRaft).max_bytes);
    EXPECT_EQ(budgets.actor_call_bytes, CallRouter::kMaxBytes);
  }
}

TEST(BudgetsTest, EveryLimitGrowsWithTheMemory) {
  const std::vector<size_t> smallest = LimitsIn(MemoryBudgetsFor(kSmallestPlannedMemory));
  const std::vector<size_t> small = LimitsIn(MemoryBudgetsFor(512 << 20)), defaults = LimitsIn({});
  for (size_t i = 0; i < defaults.size(); ++i) {
    EXPECT_LT(smallest[i], small[i]) << i;
    EXPECT_LT(small[i], defaults[i]) << i;
  }
  EXPECT_EQ(LimitsIn(MemoryBudgetsFor(0)), smallest);
}

TEST(BudgetsTest, TheSmallestBudgetsAdmitTheLargestRequests) {
  const MemoryBudgets budgets = MemoryBudgetsFor(kSmallestPlannedMemory);
  CallBudget calls(budgets.rpc.held, budgets.rpc.min_connection_share);
  CallBudget::Share connection(calls, "client");
  EXPECT_TRUE(connection.Take(Held::kRequestBytes, 2 * kMaxRequestBytes));  // compressed and inflated
  EXPECT_TRUE(connection.Take(Held::kAnswerBytes, 2 * kMaxPageBytes));
  EXPECT_TRUE(connection.Take(Held::kStreamBytes, 2 * (budgets.sessions.read_ahead_bytes + kMaxPageBytes)));
  EXPECT_GE(budgets.sessions.bytes, kMaxRequestBytes);
  EXPECT_GE(budgets.sessions.calls, kMaxSessionCalls);
  EXPECT_GE(budgets.actor_call_bytes, kMaxRequestBytes);
  EXPECT_GE(budgets.lane_queue_bytes, kMaxFrameBytes + LaneQueue::kFrameOverhead);
  EXPECT_GT(budgets.store.uncommitted_bytes, kMaxPageBytes);
  EXPECT_GE(budgets.store.listings, 1u);
  EXPECT_GE(budgets.store.scans, 1u);
}

TEST(BudgetsTest, OneConnectionLeavesSomeOfEachBudgetToOthers) {
  const RpcLimits rpc = MemoryBudgetsFor(kSmallestPlannedMemory).rpc;
  CallBudget calls(rpc.held, rpc.min_connection_share);
  CallBudget::Share greedy(calls, "a"), other(calls, "b");
  for (const Held kind : {Held::kRequestBytes, Held::kAnswerBytes, Held::kStreamBytes}) {
    while (greedy.Take(kind, 1 << 20)) continue;
    EXPECT_TRUE(other.Take(kind, kMaxRequestBytes));
  }
}

TEST(BudgetsTest, ThreadsFollowTheProcessors) {
  const auto counts = [](int processors) {
    const ThreadCounts threads = ThreadCountsFor(processors);
    return std::tuple(threads.workers, threads.rpc_loops, threads.transport_loops);
  };
  EXPECT_EQ(counts(1), std::tuple(1, 1u, 2u));
  EXPECT_EQ(counts(8), std::tuple(8, 2u, 2u));
  EXPECT_EQ(counts(12), std::tuple(12, 3u, 3u));
  EXPECT_EQ(counts(128), std::tuple(128, 8u, 3u));
}

TEST(BudgetsTest, StorageWorksInParallelBeyondFourProcessors) {
  const auto parallelism = [](int processors, uint64_t memory_bytes) {
    const StorageBudget budget = StorageBudgetFor(processors, memory_bytes);
    return std::tuple(budget.concurrent_state_writes, budget.state_memtables, budget.flush_threads,
                      budget.compaction_threads);
  };
  EXPECT_EQ(parallelism(4, kLargestPlannedMemory), std::tuple(false, 2, 1, 1));
  EXPECT_EQ(parallelism(5, kLargestPlannedMemory), std::tuple(true, 3, 3, 2));
  EXPECT_EQ(parallelism(128, kSmallestPlannedMemory), std::tuple(true, 2, 2, 4));
}

TEST(ResourcesTest, EachSettingOverridesItsOwnValue) {
  const Resources detected{.processors = 64, .memory_bytes = 1 << 30};
  NodeConfig config;
  config.threads = "3";
  EXPECT_EQ(WithOverrides(detected, config).processors, 3);
  EXPECT_EQ(WithOverrides(detected, config).memory_bytes, detected.memory_bytes);
  config.threads = "";
  config.memory = "512MiB";
  EXPECT_EQ(WithOverrides(detected, config).processors, 64);
  EXPECT_EQ(WithOverrides(detected, config).memory_bytes, 512u << 20);
}

}  // namespace
}  // namespace troupe
