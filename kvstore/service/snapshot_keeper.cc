#include "kvstore/service/snapshot_keeper.h"

#include <cstddef>

namespace troupe {

ReadBucketPart ViewRenewal(const Router& router, ShardId shard, uint64_t view) {
  // Reads of system rows end at the first transient kind.
  return {.view = view,
          .bucket = router.map().RangeOf(shard).first / kSlotsPerBucket,
          .system_rows_after = SystemKind::kLease};
}

void DropHeldView(Router& router, ShardId shard, uint64_t view) {
  if (view != 0) (void)router.Barrier(shard, {BarrierStep::Kind::kDrop, view}, view, absl::Seconds(1));
}

void DropPinnedView(Router& router, ShardId shard, uint64_t view) {
  (void)router.Barrier(shard, {BarrierStep::Kind::kDrop, TokenOfPinnedView(view)}, view, absl::Seconds(1));
}

void DropSnapshot(Router& router, const ClusterSnapshot& snapshot) {
  for (size_t i = 0; i < snapshot.shards.size(); ++i) {
    (void)router.Barrier(snapshot.ShardAt(i, router.map()), {BarrierStep::Kind::kDrop, snapshot.token},
                         snapshot.shards[i].view, absl::Seconds(1));
  }
}

}  // namespace troupe
