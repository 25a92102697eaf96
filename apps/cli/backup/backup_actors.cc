#include "apps/cli/backup/backup_actors.h"

#include <utility>

#include "clients/cpp/internal/calls/backup_wire.h"
#include "kvstore/keyspace/system_kind.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {
namespace {

// A restore sends a whole file at once, and a shard queues 8 MiB.
constexpr size_t kActorFileBytes = 4 << 20;
// Keeps the manifest within its size limit. kvstore/admin/backup_limit.h has the resulting total.
constexpr size_t kMaxActorFiles = 35'000;

// durable/actors/rows/actor_rows.h has the keys.
ActorRestoreStage StageOf(const BackupApi::SystemRow& row) {
  if (row.kind == static_cast<uint32_t>(SystemKind::kEtcd)) return ActorRestoreStage::kKeyspaces;
  if (row.kind == static_cast<uint32_t>(SystemKind::kActorDue)) return ActorRestoreStage::kDue;
  // A suspension wakes its actor, too.
  if (row.key.starts_with('s')) return ActorRestoreStage::kDue;
  if (row.key.starts_with('h')) return ActorRestoreStage::kHeads;
  return row.key.starts_with('t') ? ActorRestoreStage::kExpiring : ActorRestoreStage::kQueues;
}

}  // namespace

absl::Status ActorBackup::Add(const std::vector<BackupApi::SystemRow>& rows) {
  kv::v1::RestoreSystemRowsRequest one;
  for (const BackupApi::SystemRow& row : rows) {
    const ActorRestoreStage stage = StageOf(row);
    if (stage != stage_ || pending_.size() >= kActorFileBytes) {
      if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
      stage_ = stage;
    }
    if (stage == ActorRestoreStage::kHeads) {
      ++actors_.count;
      progress_.Add(1);
    }
    if (stage == ActorRestoreStage::kKeyspaces && row.key.starts_with('e')) progress_.Add(1);
    if (row.key.starts_with('q')) ++actors_.queued_messages;
    one.Clear();
    AddSystemRows({&row, 1}, one);
    (void)one.AppendToString(&pending_);
    ++pending_rows_;
  }
  return absl::OkStatus();
}

absl::StatusOr<ShardActors> ActorBackup::Finish() && {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  return std::move(actors_);
}

absl::Status ActorBackup::Flush() {
  if (pending_rows_ == 0) return absl::OkStatus();
  if (++files_ > kMaxActorFiles) {
    return absl::OutOfRangeError(
        "the durable actors, topics and keyspaces exceed the 35,000 files of 4 MiB (about 135 GiB) that a backup can "
        "hold; truncate journals or topics, compact keyspaces, or save the native keys alone with `troupe export`");
  }
  absl::StatusOr<BackupFile> written = writer_.WriteSystemRows(pending_, std::exchange(pending_rows_, 0));
  if (!written.ok()) return written.status();
  actors_.files.emplace(stage_, *std::move(written));
  pending_.clear();
  return absl::OkStatus();
}

}  // namespace troupe
