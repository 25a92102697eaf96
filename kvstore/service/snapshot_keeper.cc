#include "kvstore/service/snapshot_keeper.h"

#include <utility>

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

void DropSnapshot(Router& router, const ClusterSnapshot& snapshot) {
  for (ShardId shard = 0; std::cmp_less(shard, snapshot.shards.size()); ++shard) {
    (void)router.Barrier(shard, {BarrierStep::Kind::kDrop, snapshot.token}, snapshot.shards[shard].view,
                         absl::Seconds(1));
  }
}

}  // namespace troupe
