#include "kvstore/service/snapshot_keeper.h"

#include <utility>

namespace troupe {
namespace {

// A view expires after 20 s on a full disk.
constexpr Duration kViewRenewalPeriod = absl::Seconds(3);

}  // namespace

ReadBucketPart ViewRenewal(const Router& router, ShardId shard, uint64_t view) {
  // Reads of system rows end at the first transient kind.
  return {.view = view,
          .bucket = router.map().RangeOf(shard).first / kSlotsPerBucket,
          .system_rows_after = SystemKind::kLease};
}

void KeepSnapshot(Router& router, ClusterSnapshot snapshot, std::weak_ptr<void> reader) {
  const Instant next = router.executor().Now() + kViewRenewalPeriod;
  (void)router.executor().RunAt(next, [&router, snapshot = std::move(snapshot), reader = std::move(reader)]() mutable {
    if (reader.expired()) return DropSnapshot(router, snapshot);
    for (ShardId shard = 0; std::cmp_less(shard, snapshot.shards.size()); ++shard) {
      (void)router.ReadPart(ViewRenewal(router, shard, snapshot.shards[shard].view), kViewRenewalPeriod);
    }
    KeepSnapshot(router, std::move(snapshot), std::move(reader));
  });
}

void DropSnapshot(Router& router, const ClusterSnapshot& snapshot) {
  for (ShardId shard = 0; std::cmp_less(shard, snapshot.shards.size()); ++shard) {
    (void)router.Barrier(shard, {BarrierStep::Kind::kDrop, snapshot.token}, snapshot.shards[shard].view,
                         absl::Seconds(1));
  }
}

}  // namespace troupe
