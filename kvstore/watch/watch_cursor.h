// What a watch covers, how far it has got, and the cursor that holds both.
#ifndef TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_
#define TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/watch/initial_load.h"
#include "kvstore/watch/watch_scope.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

struct WatchProgress {
  // For each shard of the scope, in order; 0 while it is unknown.
  std::vector<uint64_t> positions;
  InitialLoad initial = {};
};

// A validated request.
struct WatchSpec {
  WatchScope scope;
  WatchProgress start;
  bool keys_only = false;
};

// The scope has the cursor's map, which may be earlier or later than `map`.
// Errors: kInvalidArgument; kOutOfRange for a cursor of another cluster.
absl::StatusOr<WatchSpec> ParseWatchRequest(const kv::v1::WatchRequest& request, std::string_view cluster_id,
                                            const ShardMap& map);

std::string EncodeWatchCursor(const WatchScope& scope, const WatchProgress& progress);

// kOutOfRange, with the cause and the remedy.
absl::Status WatchCannotResume(std::string_view cause);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_WATCH_WATCH_CURSOR_H_
