// Decides when a node reclaims the space of deleted data, and how much temporary space that may take. Pure.
#ifndef TROUPE_KVSTORE_STORAGE_RECLAIM_POLICY_H_
#define TROUPE_KVSTORE_STORAGE_RECLAIM_POLICY_H_

#include <cstddef>
#include <cstdint>

#include "kvstore/storage/disk_space.h"

namespace troupe {

// Truncated logs and overwritten rows may take about this much before RocksDB compacts them. A node with less spare
// space frees them early, or it would reject writes for the sake of data that it no longer has.
inline constexpr uint64_t kTightSpareBytes = 128 << 20;

// Counts time in ticks of about a second. No ticks pass while space is being reclaimed.
class ReclaimPolicy {
 public:
  static constexpr int kTicksBetweenPassesWhenFull = 2;
  // The first bytes that come back let writes resume, often before the user has finished deleting. So passes continue
  // for a while, at a slower pace.
  static constexpr int kFollowUpTicks = 120;
  static constexpr int kTicksBetweenFollowUps = 10;

  // A node that starts with less than twice its reserve may have been full before, so it begins with follow-up passes.
  ReclaimPolicy(DiskUse at_start, const DiskReserve& reserve);

  // Returns whether to flush and compact now.
  bool Tick(DiskRoom room, uint64_t spare_bytes = UINT64_MAX);

 private:
  uint64_t spare_since_pass_ = 0;  // the most that there was, up to kTightSpareBytes
  int ticks_since_full_ = kFollowUpTicks;
  int ticks_since_pass_ = kTicksBetweenFollowUps;
};

// Decides when to compact the ranges of erased replicas. A rebalance erases many in a row, and one pass serves them
// all.
class ErasurePolicy {
 public:
  static constexpr int kQuietTicks = 2;
  static constexpr int kMaxDelayTicks = 20;
  static constexpr int kTicksBetweenPasses = 5;

  // `waiting` is the number of ranges that wait for a pass. Returns whether to run one now.
  bool Tick(size_t waiting);

 private:
  size_t waiting_ = 0;
  int quiet_ticks_ = 0;
  int delay_ticks_ = 0;
  int ticks_since_pass_ = kTicksBetweenPasses;
};

// The bytes that one compaction may write. The rest is for the Raft log, since a failed log write ends the process.
uint64_t CompactionBudget(const DiskUse& use);

// Whether RocksDB may schedule compactions by itself, which it does without regard to free space.
bool AutoCompactionFits(const DiskUse& use, uint64_t stored_bytes, uint64_t reserved_bytes = 0);
// How many such compactions fit at the same time, from 0 to `most`.
int AutoCompactionsThatFit(int most, const DiskUse& use, uint64_t stored_bytes, uint64_t reserved_bytes = 0);

// A size of tables at which a few of them can be compacted within the reserve.
uint64_t TargetTableBytes(const DiskUse& use, const DiskReserve& reserve);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_RECLAIM_POLICY_H_
