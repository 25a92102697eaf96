#include "kvstore/admin/backup_positions.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {
namespace {

static_assert(kShardIdLimit <= 1 << kViewShardBits);
// A place has the number of splits above its index.
constexpr int kPlaceIndexBits = 52;

}  // namespace

absl::Status NoSuchPosition(const Routes& routes, uint32_t position) {
  const int shards = routes.shard_map().size();
  const std::string message = absl::StrCat("there is no shard ", position, "; this cluster has ", shards);
  // The caller may have heard of a split before this node.
  const bool coming = std::cmp_less(position, routes.shared_map()->wanted_shards);
  return coming ? absl::UnavailableError(message) : absl::InvalidArgumentError(message);
}

absl::StatusOr<ShardId> ShardOfMoment(const Routes& routes, uint64_t moment) {
  const ShardMap map = routes.shard_map();
  const ShardId shard = ShardOfView(moment);
  // The caller may have heard of a split before this node, but only of one that was ordered.
  const bool may_exist = routes.shared_map()->wanted_shards > 0 ? map.IsValid(shard) : shard < map.end();
  if (may_exist) return shard;
  return absl::AbortedError("the read snapshot is unknown; read the shard again");
}

uint64_t PlaceOfIndex(ShardMap map, uint64_t index) {
  return static_cast<uint64_t>(map.size() - map.founding()) << kPlaceIndexBits | index;
}

uint64_t IndexOfPlace(ShardMap map, uint64_t place) {
  const uint64_t index = place % (uint64_t{1} << kPlaceIndexBits);
  return place == PlaceOfIndex(map, index) ? index : 0;
}

}  // namespace troupe
