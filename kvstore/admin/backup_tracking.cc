#include "kvstore/admin/backup_tracking.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/service/replan.h"
#include "kvstore/store/fan_in.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr uint64_t kMaxBackupIntervalMs = uint64_t{366} * 24 * 3'600'000;

// The offsets that a restore point has stored, by the last bucket of their shard.
using StoredOffsets = std::map<uint32_t, uint64_t>;

Future<void> TrackInEachShard(Router& router, const ShardMap& map, TrackChanges track, const StoredOffsets& stored,
                              Duration timeout) {
  auto [all, reply] = MakeFuture<void>();
  const auto tracked = std::make_shared<FanIn<absl::Status>>(
      absl::OkStatus(), [reply = std::move(reply)](const absl::Status& status) mutable { reply(status); });
  for (const ShardId shard : map.shards()) {
    // A shard that has split since the snapshot gets its parent's offset.
    const auto offset = stored.lower_bound(map.RangeOf(shard).last / kSlotsPerBucket);
    track.stored_offset = offset == stored.end() ? 0 : offset->second;
    router.Track(shard, track, timeout).Then([tracked](const absl::StatusOr<uint64_t>& applied) {
      tracked->Update([&](absl::Status& status) { status.Update(applied.status()); });
    });
  }
  return std::move(all);
}

Future<void> TrackInAllShards(Router& router, const TrackChanges& track, StoredOffsets stored, Duration timeout) {
  if (!router.routes().knows_shards()) {
    return ResolvedFuture<void>(absl::UnavailableError("this node has not received the cluster map yet; try again"));
  }
  absl::Status possible =
      RequireVersion(router.routes().shared_map()->version, kChangeNotesVersion, "tracking a backup");
  if (!possible.ok()) return ResolvedFuture<void>(std::move(possible));
  return Replan<void>(router, router.executor().Now() + timeout,
                      [&router, track, stored = std::move(stored)](const ShardMap& map, Duration left) {
                        return TrackInEachShard(router, map, track, stored, left);
                      });
}

}  // namespace

Future<void> TrackBackupInShards(Router& router, const kv::v1::TrackBackupRequest& request, Duration timeout) {
  if (request.repository() == 0 || request.interval_ms() > kMaxBackupIntervalMs || request.stored_size() > kBuckets) {
    return ResolvedFuture<void>(absl::InvalidArgumentError(
        "a backup needs a repository other than 0, an interval of at most a year, and the shards of one snapshot"));
  }
  StoredOffsets stored;
  for (const kv::v1::HoldShardResponse& shard : request.stored())
    stored[shard.last_bucket()] = shard.position().offset();
  const TrackChanges track{.step = stored.empty() ? TrackChanges::Step::kStart : TrackChanges::Step::kStored,
                           .repository = request.repository(),
                           .interval_ms = request.interval_ms(),
                           .point_age_ms = request.point_age_ms()};
  return TrackInAllShards(router, track, std::move(stored), timeout);
}

Future<void> ForgetBackupInShards(Router& router, Duration timeout) {
  return TrackInAllShards(router, {TrackChanges::Step::kForget}, {}, timeout);
}

void AddBackupStatus(const StatesByShard& shards, cluster::v1::GetStatusResponse& status) {
  // A shard may have missed the latest step.
  std::optional<BackupProgress> latest;
  for (const auto& [shard, state] : shards) {
    if (!state.has_value() || !state->backup.has_value()) continue;
    if (!latest.has_value() || state->backup->age_ms < latest->age_ms) latest = state->backup;
  }
  if (!latest.has_value()) return;
  cluster::v1::BackupStatus& backup = *status.mutable_backup();
  backup.set_has_point(latest->has_point);
  backup.set_age_ms(latest->age_ms);
  backup.set_interval_ms(latest->interval_ms);
  backup.set_late(latest->late());
  if (!latest->late()) return;
  cluster::v1::Problem& warning = *status.add_warnings();
  warning.set_summary(absl::StrCat("the continuous backup has stored no restore point for ",
                                   DurationText(absl::Milliseconds(latest->age_ms))));
  warning.set_remedy(
      "read the backup's output, or start it again; if it was ended on purpose, run `troupe backup forget`");
}

}  // namespace troupe
