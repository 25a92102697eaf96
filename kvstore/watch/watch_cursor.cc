#include "kvstore/watch/watch_cursor.h"

#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "kvstore/keyspace/limits.h"
#include "troupe/internal/v1/watch_cursor.pb.h"

namespace troupe {
namespace {

using WatchLoadingFields = internal::v1::WatchCursorFields::Loading;

// Above the size with 1,024 shards, of which InitialLoad::kMaxPartialShards have the longest key.
constexpr size_t kMaxCursorBytes = 128 << 10;

absl::Status MalformedCursor() {
  return absl::InvalidArgumentError("the cursor is malformed; pass the cursor of a watch's message unchanged");
}

std::optional<InitialLoad> DecodeInitialLoad(const WatchScope& scope, const WatchLoadingFields& fields) {
  InitialLoad load{.loaded_shards = fields.loaded_shards()};
  if (load.loaded_shards > scope.size() || fields.loaded_through().size() > kMaxKeyBytes) return std::nullopt;
  if (load.loaded_shards == scope.size()) return load;
  for (const auto& other : fields.other_shards()) {
    if (other.shard() >= scope.map.end() || other.loaded_through().size() > kMaxKeyBytes) return std::nullopt;
    std::optional<std::string>& key = load.partial[static_cast<ShardId>(other.shard())];
    if (other.has_loaded_through()) key = other.loaded_through();
  }
  if (!fields.loaded_through().empty()) load.partial[scope.ShardAt(load.loaded_shards)] = fields.loaded_through();
  if (load.partial.size() > InitialLoad::kMaxPartialShards) return std::nullopt;
  return load;
}

void EncodeInitialLoad(const WatchScope& scope, const InitialLoad& load, WatchLoadingFields& fields) {
  fields.set_loaded_shards(static_cast<uint32_t>(load.loaded_shards));
  for (const auto& [shard, key] : load.partial) {
    if (shard == scope.ShardAt(load.loaded_shards) && key.has_value()) {
      fields.set_loaded_through(*key);
      continue;
    }
    auto& other = *fields.add_other_shards();
    other.set_shard(shard);
    if (key.has_value()) other.set_loaded_through(*key);
  }
}

// Only a shard of which nothing was sent has no position, and it may have one once it is its turn.
bool IsConsistent(const WatchScope& scope, const WatchProgress& progress) {
  if (progress.positions.size() != scope.size()) return false;
  for (size_t i = 0; i < scope.size(); ++i) {
    const std::optional<std::string> key = progress.initial.LoadedThrough(scope, i);
    const bool has_turn = i == progress.initial.loaded_shards;
    if (has_turn && !key.has_value()) return false;
    if (progress.positions[i] == 0 ? key != "" : key == "" && !has_turn) return false;
  }
  return true;
}

absl::Status ResumeFromCursor(const std::string& cursor, std::string_view cluster_id, WatchSpec& spec) {
  WatchScope& scope = spec.scope;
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
  const std::optional<ShardMap> map = ShardMap::FromCounts(scope.map.founding(), fields.shards());
  if (fields.cluster() != scope.cluster_hash || !map.has_value()) {
    return WatchCannotResume("the cursor is from another cluster, or from before a restore or recovery");
  }
  scope = WatchScope::Of(std::move(scope.filter), cluster_id, *map);
  std::optional<InitialLoad> load =
      fields.has_loading() ? DecodeInitialLoad(scope, fields.loading()) : InitialLoad{scope.size()};
  if (!load.has_value()) return MalformedCursor();
  spec.start = {.positions = {fields.positions().begin(), fields.positions().end()}, .initial = *std::move(load)};
  return IsConsistent(scope, spec.start) ? absl::OkStatus() : MalformedCursor();
}

}  // namespace

absl::StatusOr<WatchSpec> ParseWatchRequest(const kv::v1::WatchRequest& request, std::string_view cluster_id,
                                            const ShardMap& map) {
  if (!request.prefix() || !request.key().empty()) {
    if (absl::Status valid = CheckKey(request.key()); !valid.ok()) return valid;
  }
  WatchSpec spec{.scope = WatchScope::Of({request.key(), request.prefix()}, cluster_id, map),
                 .keys_only = request.keys_only()};
  if (request.cursor().empty()) {
    spec.start = {.positions = std::vector<uint64_t>(spec.scope.size()),
                  .initial = {.loaded_shards = request.initial_state() ? 0 : spec.scope.size()}};
    return spec;
  }
  if (absl::Status valid = ResumeFromCursor(request.cursor(), cluster_id, spec); !valid.ok()) return valid;
  return spec;
}

std::string EncodeWatchCursor(const WatchScope& scope, const WatchProgress& progress) {
  internal::v1::WatchCursorFields fields;
  fields.set_cluster(scope.cluster_hash);
  fields.set_filter(scope.filter_hash);
  fields.set_shards(static_cast<uint32_t>(scope.map.size()));
  if (progress.initial.loaded_shards < scope.size())
    EncodeInitialLoad(scope, progress.initial, *fields.mutable_loading());
  fields.mutable_positions()->Add(progress.positions.begin(), progress.positions.end());
  return absl::WebSafeBase64Escape(fields.SerializeAsString());
}

absl::Status WatchCannotResume(std::string_view cause) {
  return absl::OutOfRangeError(std::string(cause) + "; watch again without a cursor, and with the initial state");
}

}  // namespace troupe
