// One node's disk, as the planner sees it while it tries out moves. Pure.
//
// Two different figures are needed. Whether a replica fits depends on the space that is free now, so a replica that
// leaves frees nothing. How full the disk is depends only on the replicas that the node should have in the end. That
// figure does not change while they move, or while deleted rows await compaction, so the plan stays the same meanwhile.
#ifndef TROUPE_KVSTORE_PLACEMENT_DISK_MODEL_H_
#define TROUPE_KVSTORE_PLACEMENT_DISK_MODEL_H_

#include <cstdint>
#include <optional>

#include "kvstore/storage/node_space.h"

namespace troupe {

class DiskModel {
 public:
  // Disks are evened out from this fill on. Moves that only even out the numbers of replicas stay clearly below it, so
  // that the two kinds never undo each other.
  static constexpr double kCrowdedFill = 0.7;
  static constexpr double kComfortableFill = 0.6;
  static constexpr double kNearlyFullFill = 0.9;
  // How much emptier than the source is now the destination must be after a move. For the move to be undone, sizes
  // would have to change by twice that.
  static constexpr double kMinGain = 0.2;
  static constexpr double kMinUrgentGain = 0.05;

  // Without a report, or without a measured disk, everything fits and the disk counts as empty.
  explicit DiskModel(const NodeSpace* report = nullptr);

  // For a replica that takes no further space: the node has it, has reserved its space, or has no space for it.
  void Keep(uint64_t bytes) { planned_bytes_ += bytes; }
  // For one that has yet to get its space.
  void Receive(uint64_t bytes);
  void Release(uint64_t bytes) { planned_bytes_ -= bytes; }

  bool measured() const { return spare_bytes_.has_value(); }
  // The spare space that the node lacks to receive such a replica.
  uint64_t MissingFor(uint64_t bytes) const;
  // The space that the node lacks to be at most so full with such a replica.
  uint64_t MissingForFill(uint64_t bytes, double fill) const;
  uint64_t SpareAfterAdding(uint64_t bytes) const;
  // The planned replicas' share of the space that the node can use above its reserve. It may exceed 1.
  double Fill(uint64_t added_bytes = 0) const;

 private:
  std::optional<int64_t> spare_bytes_;
  int64_t usable_bytes_ = 0;
  uint64_t planned_bytes_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_DISK_MODEL_H_
