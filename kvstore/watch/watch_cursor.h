// What a watch covers, how far it has got, and the cursor that holds both.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_
#define TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/commands/changes.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// The keys of a watch, and their shards: one, or all.
struct WatchScope {
  static WatchScope Of(KeyFilter filter, std::string_view cluster_id, const ShardMap& map);

  bool Contains(ShardId shard) const { return shard >= first_shard && shard < end_shard; }
  size_t size() const { return end_shard - first_shard; }

  KeyFilter filter;
  ShardId first_shard = 0;
  ShardId end_shard = 0;
  // These tie a cursor to its watch and its cluster.
  uint32_t cluster_shards = 0;
  uint64_t cluster_hash = 0;
  uint64_t filter_hash = 0;
};

struct WatchProgress {
  // For each shard of the scope, in order; 0 while it is unknown.
  std::vector<uint64_t> positions;
  // The initial state is loaded shard by shard. It is complete for so many, and up to this key for the next.
  size_t loaded_shards = 0;
  std::string loaded_through = {};
};

// A validated request.
struct WatchSpec {
  WatchScope scope;
  WatchProgress start;
  bool keys_only = false;
};

// Errors: kInvalidArgument; kOutOfRange for a cursor of another cluster.
absl::StatusOr<WatchSpec> ParseWatchRequest(const kv::v1::WatchRequest& request, std::string_view cluster_id,
                                            const ShardMap& map);

std::string EncodeWatchCursor(const WatchScope& scope, const WatchProgress& progress);

// kOutOfRange, with the cause and the remedy.
absl::Status WatchCannotResume(std::string_view cause);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_
