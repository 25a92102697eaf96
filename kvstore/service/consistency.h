// How new the answer of a read must be, over all shards.
#ifndef TROUPE_KVSTORE_SERVICE_CONSISTENCY_H_
#define TROUPE_KVSTORE_SERVICE_CONSISTENCY_H_

#include <cstdint>
#include <map>
#include <optional>

#include "kvstore/replica/commands/requests.h"

namespace troupe {

// Without any of the two, reads are linearizable.
struct ReadConsistency {
  std::optional<uint64_t> max_age_ms = std::nullopt;
  std::map<ShardId, uint64_t> seen = {};  // the revision that the answer has at least

  Freshness Of(ShardId shard) const {
    const auto revision = seen.find(shard);
    return {max_age_ms, revision == seen.end() ? 0 : revision->second};
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_CONSISTENCY_H_
