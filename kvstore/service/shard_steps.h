// Divides a write among the shards of its keys, and matches their outcomes to its steps.
#ifndef TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_
#define TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

struct ShardSteps {
  ShardId shard = 0;
  WriteKeys request = {};              // with the ID of the whole
  std::vector<size_t> positions = {};  // where its writes stand in the whole
};

// Ascending by ID, which is the order in which the shards split.
std::vector<ShardSteps> SplitByShard(WriteKeys request, const ShardMap& map);
// Empty if the keys are in several shards.
std::optional<ShardId> OnlyShardOf(const WriteKeys& request, const ShardMap& map);

// Leaves out the guards of leases. They come last, and depend on the map.
std::vector<uint16_t> SlotsOfSteps(const WriteKeys& request);
// The outcomes of the `steps` that `shard` was sent, from its answer, which is not empty. If the request has run in an
// ancestor, the answer is that ancestor's: it has an outcome for each of the whole request's `slots` in the ancestor's
// range. The outcomes of guards are then blank.
absl::StatusOr<std::vector<WriteOutcome>> OutcomesOfPart(std::vector<WriteOutcome> answer, ShardId shard, size_t steps,
                                                         const std::vector<uint16_t>& slots, const ShardMap& map);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SHARD_STEPS_H_
