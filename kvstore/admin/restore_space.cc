#include "kvstore/admin/restore_space.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "kvstore/admin/space_report.h"
#include "kvstore/placement/placement.h"
#include "kvstore/store/fan_in.h"

namespace troupe {
namespace {

// Larger than any disk, and small enough to be added up.
constexpr uint64_t kMaxRestoreBytes = uint64_t{1} << 52;

// By node number.
std::map<uint32_t, uint64_t> SharesOfRestore(const ClusterMap& map, uint64_t bytes) {
  std::map<uint32_t, uint64_t> slots;
  for (const ShardId shard : map.shard_map().shards()) {
    const SlotRange range = map.shard_map().RangeOf(shard);
    for (const raft::ReplicaId replica : map.groups.at(shard).target)
      slots[NodeOf(replica)] += range.last - range.first + 1;
  }
  const auto total = static_cast<double>(std::min(bytes, kMaxRestoreBytes));
  std::map<uint32_t, uint64_t> shares;
  for (const auto& [node, count] : slots)
    shares[node] = PeakBytes(static_cast<uint64_t>(total * static_cast<double>(count) / kSlots));
  return shares;
}

Future<RestoreClaim> AskToReserve(Cluster& cluster, const std::string& node, uint64_t bytes, Duration timeout) {
  const absl::StatusOr<Address<Placement>> placement = cluster.Lookup<Placement>(PlacementName(node));
  return placement.ok() ? placement->Ask(ReserveForRestore{bytes}, timeout)
                        : ResolvedFuture<RestoreClaim>(placement.status());
}

}  // namespace

void ReserveRestoreSpace(Cluster& cluster, const std::shared_ptr<const ClusterMap>& map, uint64_t bytes,
                         Duration timeout, Done<cluster::v1::ReserveSpaceResponse> done) {
  using Shortages = std::map<uint32_t, SpaceShortage>;
  const std::map<uint32_t, uint64_t> shares = SharesOfRestore(*map, bytes);
  auto finish = [&cluster, map, shares, timeout, done = std::move(done)](const Shortages& shortages) mutable {
    cluster::v1::ReserveSpaceResponse response;
    for (const auto& [node, shortage] : shortages) {
      *response.add_space_waits() = DescribeWait(*map, cluster::v1::SpaceWait::RESTORE, shortage);
    }
    // A restore that waits must not keep moves from freeing the space that it waits for.
    for (const auto& [node, share] : shares) {
      if (shortages.empty() || shortages.contains(node)) continue;
      AskToReserve(cluster, map->Find(node)->name, 0, timeout).Then([](const absl::StatusOr<RestoreClaim>&) {});
    }
    done(std::move(response));
  };
  const auto answers = std::make_shared<FanIn<Shortages>>(Shortages(), std::move(finish));
  for (const auto& [node, share] : shares) {
    const SpaceShortage asked{.node = node, .needed_bytes = share};
    AskToReserve(cluster, map->Find(node)->name, share, timeout)
        .Then([answers, asked](const absl::StatusOr<RestoreClaim>& claim) {
          if (!claim.ok() || claim->missing_bytes == 0) return;
          answers->Update([&](Shortages& all) { (all[asked.node] = asked).missing_bytes = claim->missing_bytes; });
        });
  }
}

}  // namespace troupe
