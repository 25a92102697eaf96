#include "apps/cli/backup/backup_actors.h"

#include <utility>

#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_cut.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {
namespace {

// A restore sends a whole file at once, and a shard queues 8 MiB.
constexpr size_t kActorFileBytes = 4 << 20;
// Keeps the manifest within its size limit.
constexpr size_t kMaxActorFiles = 30'000;

}  // namespace

absl::Status ActorBackup::AddTo(BackupDirectory::Manifest& manifest) && {
  progress_.Count("actor", "actors");
  const auto shards = static_cast<uint32_t>(manifest.shards_size());
  absl::StatusOr<BackupCut> cut = BackupCut::Open(call_.api.backup(), shards, patience_.left());
  if (!cut.ok()) return cut.status();
  for (uint32_t shard = 0; shard < shards; ++shard) {
    const BackupApi::HeldShard& held = cut->shards()[shard];
    absl::Status copied = ReadActorRows(call_, shard, held, patience_, [&](BackupDirectory::SystemRows rows) {
      const absl::Status added = Add(std::move(rows));
      return added.ok() ? cut->KeepOpen(shard, patience_.left()) : added;
    });
    if (!copied.ok()) return copied;
    manifest.mutable_shards(static_cast<int>(shard))->set_revision(held.revision);
  }
  for (auto& [stage, files] : stages_) {
    if (absl::Status flushed = Flush(files); !flushed.ok()) return flushed;
    actors_.mutable_files()->Add(files.written.begin(), files.written.end());
  }
  if (files_ != 0) *manifest.mutable_actors() = std::move(actors_);
  return absl::OkStatus();
}

// durable/actors/actor_rows.h has the keys.
ActorBackup::Stage ActorBackup::StageOf(const BackupApi::SystemRow& row) {
  if (row.kind == static_cast<uint32_t>(SystemKind::kActorDue)) return Stage::kDue;
  if (row.key.starts_with('h')) return Stage::kHeads;
  return row.key.starts_with('t') ? Stage::kExpiring : Stage::kQueues;
}

absl::Status ActorBackup::Add(BackupDirectory::SystemRows rows) {
  for (BackupApi::SystemRow& row : rows) {
    const Stage stage = StageOf(row);
    if (stage == Stage::kHeads) {
      actors_.set_count(actors_.count() + 1);
      progress_.Add(1);
    }
    if (row.key.starts_with('q')) actors_.set_queued_messages(actors_.queued_messages() + 1);
    StageFiles& files = stages_[stage];
    files.pending_bytes += row.key.size() + row.value.size();
    files.pending.push_back(std::move(row));
    if (files.pending_bytes < kActorFileBytes) continue;
    if (absl::Status flushed = Flush(files); !flushed.ok()) return flushed;
  }
  return absl::OkStatus();
}

absl::Status ActorBackup::Flush(StageFiles& stage) {
  if (stage.pending.empty()) return absl::OkStatus();
  if (++files_ > kMaxActorFiles) {
    return absl::OutOfRangeError("their rows exceed the 117 GiB that a backup can hold; truncate their journals");
  }
  auto written = directory_.WriteSystemRows(stage.pending);
  if (!written.ok()) return written.status();
  patience_.Renew();  // the local disk's time does not count against the cluster
  stage.written.push_back(*std::move(written));
  stage.pending.clear();
  stage.pending_bytes = 0;
  return absl::OkStatus();
}

}  // namespace troupe
