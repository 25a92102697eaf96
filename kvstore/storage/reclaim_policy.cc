#include "kvstore/storage/reclaim_policy.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

// RocksDB aims to keep a compaction below 25 tables.
constexpr uint64_t kMaxTableBytes = 64 << 20;
constexpr uint64_t kMaxAutoCompactionBytes = 25 * kMaxTableBytes;
constexpr uint64_t kMinTableBytes = 1 << 20;
constexpr uint64_t kTablesInReserve = 8;
// A tiny reserve on a large disk must not lead to a huge number of files.
constexpr uint64_t kTablesOnDisk = 1024;
constexpr uint64_t kMinBytesBetweenPasses = 4 << 20;
// What may be written between two ticks, and during the compaction.
constexpr uint64_t kWriteMarginBytes = 256 << 20;

}  // namespace

ReclaimPolicy::ReclaimPolicy(DiskUse at_start, const DiskReserve& reserve) {
  at_start.free /= 2;
  if (RoomOf(at_start, reserve, DiskRoom::kEnough) != DiskRoom::kEnough) ticks_since_full_ = 0;
}

bool ReclaimPolicy::Tick(DiskRoom room, uint64_t spare_bytes) {
  // A disk that really fills up gets only a few such passes, since each needs another quarter to be gone.
  spare_since_pass_ = std::max(spare_since_pass_, std::min(spare_bytes, kTightSpareBytes));
  const uint64_t used = spare_since_pass_ - std::min(spare_since_pass_, spare_bytes);
  const bool tightens = room == DiskRoom::kEnough && used > std::max(spare_since_pass_ / 4, kMinBytesBetweenPasses);
  const bool full = room != DiskRoom::kEnough;
  ticks_since_full_ = full ? 0 : std::min(ticks_since_full_ + 1, kFollowUpTicks);
  ticks_since_pass_ = std::min(ticks_since_pass_ + 1, kTicksBetweenFollowUps);
  const bool due = ticks_since_full_ < kFollowUpTicks &&
                   ticks_since_pass_ >= (full ? kTicksBetweenPassesWhenFull : kTicksBetweenFollowUps);
  if (!due && !tightens) return false;
  spare_since_pass_ = 0;
  ticks_since_pass_ = 0;
  return true;
}

bool ErasurePolicy::Tick(size_t waiting) {
  ticks_since_pass_ = std::min(ticks_since_pass_ + 1, kTicksBetweenPasses);
  const bool unchanged = std::exchange(waiting_, waiting) == waiting;
  if (waiting == 0) return false;
  quiet_ticks_ = unchanged ? quiet_ticks_ + 1 : 0;
  ++delay_ticks_;
  if (ticks_since_pass_ < kTicksBetweenPasses) return false;
  if (quiet_ticks_ < kQuietTicks && delay_ticks_ < kMaxDelayTicks) return false;
  *this = ErasurePolicy();
  ticks_since_pass_ = 0;
  return true;
}

uint64_t CompactionBudget(const DiskUse& use) {
  // Pending writes never take the whole budget, or nothing could free space for them.
  return std::max(use.free - std::min(use.free, use.pending), use.free / 4) / 3 * 2;
}

bool AutoCompactionFits(const DiskUse& use, uint64_t stored_bytes, uint64_t reserved_bytes) {
  return AutoCompactionsThatFit(1, use, stored_bytes, reserved_bytes) == 1;
}

int AutoCompactionsThatFit(int most, const DiskUse& use, uint64_t stored_bytes, uint64_t reserved_bytes) {
  const uint64_t margin = std::max(kWriteMarginBytes, reserved_bytes);
  if (use.free < margin) return 0;
  const uint64_t spare = use.free - margin;
  // Compactions never share a table, so together they write no more than is stored.
  if (spare >= stored_bytes) return most;
  return static_cast<int>(std::min<uint64_t>(spare / kMaxAutoCompactionBytes, most));
}

uint64_t TargetTableBytes(const DiskUse& use, const DiskReserve& reserve) {
  const uint64_t reserved = ReservedBytes(use, reserve);
  const uint64_t bytes = std::max(reserved / kTablesInReserve, use.total / kTablesOnDisk);
  return std::clamp(bytes, kMinTableBytes, kMaxTableBytes);
}

}  // namespace troupe
