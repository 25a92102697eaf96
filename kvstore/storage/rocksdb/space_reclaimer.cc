#include "kvstore/storage/rocksdb/space_reclaimer.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "kvstore/storage/rocksdb/rocksdb_dropped_tables.h"

namespace troupe {
namespace {

// A smaller memtable would fill within a few rounds of the log writer, which then waits for flushes.
constexpr uint64_t kMinLogTableBytes = 8 << 20;
// Compactions for the sake of scans take a tenth of the time at most. A pass leaves out what it has no time for, which
// the next scan reports again.
constexpr int kPausePerCompactionTime = 9;
constexpr std::chrono::seconds kMaxSlowRangesTime(2);

uint64_t BudgetBeside(uint64_t pending, DiskUse use) {
  use.pending = pending;
  return CompactionBudget(use);
}

}  // namespace

SpaceReclaimer::SpaceReclaimer(const Stores& stores, const std::function<DiskUse(const std::string&)>& measure)
    : measure_logs_(std::bind_front(measure, stores.log_db->GetName())),
      measure_states_(std::bind_front(measure, stores.state_db->GetName())),
      env_(*stores.state_db->GetEnv()),
      max_compactions_(stores.state_db->GetDBOptions().max_background_compactions),
      erased_logs_(*stores.erased_logs),
      dropped_states_(*stores.dropped_states),
      slow_ranges_(*stores.slow_ranges),
      dropped_tables_(*stores.dropped_tables),
      dead_ranges_(*stores.state_db),
      // A flush of the log store preallocates a new write-ahead log while the old one still exists.
      logs_(*stores.log_db,
            [this, &logs = *stores.log_db] {
              return BudgetBeside(logs.GetOptions().write_buffer_size, measure_logs_());
            }),
      states_(*stores.state_db, [this] {
        return BudgetBeside(2 * logs_.memtable_bytes() + states_.memtable_bytes(), measure_states_());
      }) {}

absl::Status SpaceReclaimer::Tick(DiskRoom room, const DiskReserve& reserve, const SpaceDemand& demand) {
  DiskUse log_use = measure_logs_(), state_use = measure_states_();
  // The stores usually share a volume. If they do not, this overstates a reserve that follows the data.
  log_use.stored = state_use.stored = logs_.table_bytes() + states_.table_bytes();
  if (!policy_.has_value()) policy_.emplace(log_use.free < state_use.free ? log_use : state_use, reserve);
  const uint64_t reserved = ReservedBytes(state_use, reserve);
  // The states' volume may hold the logs too.
  const int compactions = AutoCompactionsThatFit(max_compactions_, state_use, state_use.stored, reserved);
  const bool automatic =
      room == DiskRoom::kEnough && AutoCompactionFits(log_use, logs_.table_bytes()) && compactions > 0;
  SetCompactionThreads(std::max(compactions, 1));
  state_use.pending = log_use.pending = logs_.memtable_bytes() + states_.memtable_bytes();
  const uint64_t spare = std::min(SpareBytes(log_use, reserve), SpareBytes(state_use, reserve));
  // Where RocksDB compacts by itself, a pass could rewrite a large store to free very little.
  bool reclaim = policy_->Tick(room, automatic ? UINT64_MAX : spare) || (demand.wants_compaction && !automatic);
  // Each split flushes a few tiny tables that span the keys of all shards. Compacting those rewrites the whole level
  // below them, which would add to the split's peak, and would cost a doubling more the more shards it splits. So they
  // are only merged with each other until the last split has ended.
  const bool may_postpone = automatic && demand.replaces_states;
  // A failure of one stage must not keep the others from freeing space.
  absl::Status status = may_postpone ? states_.MergeWithinLevel0() : absl::OkStatus();
  const bool postponed = may_postpone && states_.has_small_level0();

  const std::vector<DeletedRange> in_shared_tables = dropped_tables_.DeleteUnread();
  status.Update(states_.SetTargetTableBytes(TargetTableBytes(state_use, reserve)));
  status.Update(logs_.SetTargetTableBytes(std::max(TargetTableBytes(log_use, reserve), kMinLogTableBytes)));
  status.Update(logs_.SetAutoCompaction(automatic));
  status.Update(states_.SetAutoCompaction(automatic && !postponed));
  if (!automatic) status.Update(DeleteFromSharedTables(in_shared_tables));
  if (!postponed && erasures_.Tick(erased_logs_.size() + dropped_states_.size())) {
    if (automatic) {
      status.Update(CompactErasedReplicas());
    } else {
      // The compaction of a range has no budget, so a full pass does the work.
      reclaim |= logs_.TakeUnread(erased_logs_).size() + states_.TakeUnread(dropped_states_).size() > 0;
    }
  }
  for (const DeletedRange& dead : dead_ranges_.Tick()) {
    if (automatic) status.Update(states_.Compact(dead));
    reclaim |= !automatic;
  }
  if (reclaim || (!automatic && logs_.has_backlog())) status.Update(logs_.CompactIfMostlyDeleted());
  if (reclaim) {
    status.Update(states_.CompactIfMostlyDeleted());
    if (states_.memtable_bytes() < measure_states_().free) status.Update(states_.Flush());
  }
  if (reclaim || (!automatic && states_.has_backlog())) {
    // The node would reject writes while a step borrowed too much of the reserve (RoomOf), and background work would
    // give up if a step took its reserved space.
    const uint64_t unreserved = spare - std::min(spare, demand.reserved_bytes);
    const uint64_t step_bytes = room == DiskRoom::kEnough ? std::max(unreserved, reserved / 8 * 3) : UINT64_MAX;
    // Larger steps can wait for that work to end, unless the work itself waits for level 0 to shrink.
    const bool can_wait = room == DiskRoom::kEnough && demand.reserved_bytes > 0 && !states_.has_backlog();
    status.Update(states_.CompactInSteps(step_bytes, can_wait ? unreserved : UINT64_MAX));
  }
  if (--ticks_before_slow_ranges_ < 0) status.Update(CompactSlowRanges(automatic));
  return status;
}

// Unlike a store's own limit, the size of the pool covers both stores, and the compactions of ranges too. A compaction
// that is running is finished first.
void SpaceReclaimer::SetCompactionThreads(int threads) {
  if (env_.GetBackgroundThreads(rocksdb::Env::LOW) != threads) env_.SetBackgroundThreads(threads, rocksdb::Env::LOW);
}

// CompactInSteps cannot free these rows. The table with a drop's range deletions spans most of the store, and has no
// rows at which RocksDB could split it, so merging that table exceeds the budget.
absl::Status SpaceReclaimer::DeleteFromSharedTables(const std::vector<DeletedRange>& ranges) {
  if (ranges.empty()) return absl::OkStatus();
  absl::Status status;
  for (const DeletedRange& range : ranges) status.Update(states_.SplitTablesAround(range));
  dropped_tables_.DeleteUnread();
  return status;
}

absl::Status SpaceReclaimer::CompactSlowRanges(bool has_space) {
  const std::vector<DeletedRange> ranges = states_.TakeUnread(slow_ranges_);
  if (ranges.empty()) return absl::OkStatus();
  const auto elapsed = [start = std::chrono::steady_clock::now()] { return std::chrono::steady_clock::now() - start; };
  absl::Status status;
  if (has_space) {
    for (const DeletedRange& range : ranges) {
      if (elapsed() < kMaxSlowRangesTime) status.Update(states_.CompactIfSlow(range));
    }
  } else if (states_.memtable_bytes() < measure_states_().free) {
    status.Update(states_.Flush());
    status.Update(states_.CompactInSteps());
  }
  ticks_before_slow_ranges_ = elapsed() * kPausePerCompactionTime / std::chrono::seconds(1);
  return status;
}

absl::Status SpaceReclaimer::CompactErasedReplicas() {
  const std::vector<DeletedRange> logs = logs_.TakeUnread(erased_logs_);
  // Recent entries are in the write-ahead log, which only a flush removes.
  absl::Status status = logs.empty() ? absl::OkStatus() : logs_.Flush();
  status.Update(logs_.CompactDeleted(logs));
  status.Update(states_.CompactDeleted(states_.TakeUnread(dropped_states_)));
  return status;
}

void SpaceReclaimer::Pause() {
  logs_.SetAutoCompaction(false).IgnoreError();
  states_.SetAutoCompaction(false).IgnoreError();
}

void SpaceReclaimer::Cancel() {
  // RocksDB would discard a flush that is running, and the next start would have to replay the log.
  states_.Flush().IgnoreError();
  logs_.Cancel();
  states_.Cancel();
}

}  // namespace troupe
