// Divides a write among the shards of its keys.
#ifndef TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_
#define TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_

#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

struct ShardSteps {
  ShardId shard = 0;
  WriteKeys request = {};              // with the ID of the whole
  std::vector<size_t> positions = {};  // where its writes stand in the whole
};

// Ascending by shard.
inline std::vector<ShardSteps> SplitByShard(WriteKeys request, const ShardMap& map) {
  std::map<ShardId, ShardSteps> by_shard;
  for (size_t i = 0; i < request.writes.size(); ++i) {
    ShardSteps& part = by_shard[map.ShardOf(request.writes[i].key)];
    part.request.writes.push_back(std::move(request.writes[i]));
    part.positions.push_back(i);
  }
  std::vector<ShardSteps> parts;
  parts.reserve(by_shard.size());
  for (auto& [shard, part] : by_shard) {
    part.shard = shard;
    part.request.all_or_none = request.all_or_none;
    part.request.id = request.id;
    parts.push_back(std::move(part));
  }
  return parts;
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_
