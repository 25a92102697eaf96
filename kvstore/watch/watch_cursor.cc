#include "kvstore/watch/watch_cursor.h"

#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/limits.h"
#include "troupe/internal/v1/watch_cursor.pb.h"

namespace troupe {
namespace {

// Above the size with 1,024 shards and the longest key.
constexpr size_t kMaxCursorBytes = 32 << 10;

absl::Status MalformedCursor() {
  return absl::InvalidArgumentError("the cursor is malformed; pass the cursor of a watch's message unchanged");
}

// Only a shard of which nothing was sent has no position.
bool IsConsistent(const WatchProgress& progress) {
  for (size_t i = 0; i < progress.positions.size(); ++i) {
    const bool begun = progress.positions[i] != 0;
    if (i < progress.loaded_shards && !begun) return false;
    if (i == progress.loaded_shards && !begun && !progress.loaded_through.empty()) return false;
    if (i > progress.loaded_shards && begun) return false;
  }
  return progress.loaded_shards <= progress.positions.size() && progress.loaded_through.size() <= kMaxKeyBytes;
}

absl::StatusOr<WatchProgress> DecodeWatchCursor(const WatchScope& scope, const std::string& cursor) {
  std::string bytes;
  internal::v1::WatchCursorFields fields;
  if (cursor.size() > kMaxCursorBytes || !absl::WebSafeBase64Unescape(cursor, &bytes) ||
      !fields.ParseFromString(bytes) || fields.positions().empty()) {
    return MalformedCursor();
  }
  if (fields.filter() != scope.filter_hash) {
    return absl::InvalidArgumentError(
        "the cursor belongs to a watch of another key or prefix; watch that one, or leave the cursor out");
  }
  if (fields.cluster() != scope.cluster_hash || fields.shards() != scope.cluster_shards) {
    return WatchCannotResume("the cursor is from another cluster, or from before a restore or recovery");
  }
  WatchProgress progress{.positions = {fields.positions().begin(), fields.positions().end()},
                         .loaded_shards = fields.has_loading() ? fields.loading().loaded_shards() : scope.size(),
                         .loaded_through = fields.loading().loaded_through()};
  if (progress.positions.size() != scope.size() || !IsConsistent(progress)) return MalformedCursor();
  return progress;
}

}  // namespace

WatchScope WatchScope::Of(KeyFilter filter, std::string_view cluster_id, const ShardMap& map) {
  const std::optional<uint16_t> slot = filter.is_prefix ? SlotOfPrefix(filter.key) : SlotOf(filter.key);
  const ShardId first = slot.has_value() ? map.ShardOfSlot(*slot) : ShardId{0};
  const uint64_t filter_hash = ChecksumOf((filter.is_prefix ? "p" : "k") + filter.key);
  return {.filter = std::move(filter),
          .first_shard = first,
          .end_shard = static_cast<ShardId>(slot.has_value() ? first + 1 : map.size()),
          .cluster_shards = static_cast<uint32_t>(map.size()),
          .cluster_hash = ChecksumOf(cluster_id),
          .filter_hash = filter_hash};
}

absl::StatusOr<WatchSpec> ParseWatchRequest(const kv::v1::WatchRequest& request, std::string_view cluster_id,
                                            const ShardMap& map) {
  if (!request.prefix() || !request.key().empty()) {
    if (absl::Status valid = CheckKey(request.key()); !valid.ok()) return valid;
  }
  WatchSpec spec{.scope = WatchScope::Of({request.key(), request.prefix()}, cluster_id, map),
                 .keys_only = request.keys_only()};
  if (request.cursor().empty()) {
    spec.start = {.positions = std::vector<uint64_t>(spec.scope.size()),
                  .loaded_shards = request.initial_state() ? 0 : spec.scope.size()};
    return spec;
  }
  absl::StatusOr<WatchProgress> start = DecodeWatchCursor(spec.scope, request.cursor());
  if (!start.ok()) return start.status();
  spec.start = *std::move(start);
  return spec;
}

std::string EncodeWatchCursor(const WatchScope& scope, const WatchProgress& progress) {
  internal::v1::WatchCursorFields fields;
  fields.set_cluster(scope.cluster_hash);
  fields.set_filter(scope.filter_hash);
  fields.set_shards(scope.cluster_shards);
  if (progress.loaded_shards < progress.positions.size()) {
    fields.mutable_loading()->set_loaded_shards(static_cast<uint32_t>(progress.loaded_shards));
    fields.mutable_loading()->set_loaded_through(progress.loaded_through);
  }
  fields.mutable_positions()->Add(progress.positions.begin(), progress.positions.end());
  return absl::WebSafeBase64Escape(fields.SerializeAsString());
}

absl::Status WatchCannotResume(std::string_view cause) {
  return absl::OutOfRangeError(std::string(cause) + "; watch again without a cursor, and with the initial state");
}

}  // namespace troupe
