#include "apps/cli/backup/backup_actors.h"

#include <cstddef>
#include <utility>

#include "clients/cpp/internal/calls/backup_wire.h"
#include "troupe/internal/v1/etcd_rows.pb.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {
namespace {

// A restore sends a whole file at once, and a shard queues 8 MiB.
constexpr size_t kActorFileBytes = 4 << 20;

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

KeyspaceState StateOfKeyspace(const std::string& head) {
  internal::v1::EtcdHead parsed;
  if (!parsed.ParseFromString(head)) return KeyspaceState::kDamaged;
  if (parsed.closed() == internal::v1::EtcdHead::OPEN) return KeyspaceState::kOpen;
  return parsed.closed() == internal::v1::EtcdHead::LOADING ? KeyspaceState::kLoading : KeyspaceState::kDeleting;
}

void ActorCounts::Add(const BackupApi::SystemRow& row) {
  const ActorRestoreStage stage = StageOf(row);
  if (stage == ActorRestoreStage::kHeads) ++actors;
  if (stage == ActorRestoreStage::kQueues && row.key.starts_with('q')) ++queued_messages;
  if (IsKeyspaceHead(static_cast<SystemKind>(row.kind), row.key) && StateOfKeyspace(row.value) == KeyspaceState::kOpen)
    ++open_keyspaces;
}

absl::Status ActorBackup::Add(std::span<const BackupApi::SystemRow> rows) {
  kv::v1::RestoreSystemRowsRequest one;
  for (const BackupApi::SystemRow& row : rows) {
    const ActorRestoreStage stage = StageOf(row);
    if (stage != stage_ || pending_.size() >= kActorFileBytes) {
      if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
      stage_ = stage;
    }
    actors_.counts.Add(row);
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
  absl::StatusOr<BackupFile> written = writer_.WriteSystemRows(pending_, std::exchange(pending_rows_, 0));
  if (!written.ok()) return written.status();
  actors_.files.emplace(stage_, *std::move(written));
  pending_.clear();
  return absl::OkStatus();
}

void AddActorFiles(std::span<const ShardActors> shards, BackupManifest& manifest) {
  BackupManifest::Actors actors;
  BackupManifest::Keyspaces keyspaces;
  std::multimap<ActorRestoreStage, BackupFile> files;
  for (const ShardActors& shard : shards) {
    actors.set_count(actors.count() + shard.counts.actors);
    actors.set_queued_messages(actors.queued_messages() + shard.counts.queued_messages);
    keyspaces.set_count(keyspaces.count() + shard.counts.open_keyspaces);
    files.insert(shard.files.begin(), shard.files.end());
  }
  for (const auto& [stage, file] : files)
    *(stage == ActorRestoreStage::kKeyspaces ? keyspaces.add_files() : actors.add_files()) = file;
  if (!actors.files().empty()) *manifest.mutable_actors() = std::move(actors);
  if (keyspaces.count() != 0) *manifest.mutable_keyspaces() = std::move(keyspaces);
}

absl::Status WriteUsers(std::span<const BackupApi::SystemRow> rows, BackupWriter& writer, BackupManifest& manifest) {
  if (rows.empty()) return absl::OkStatus();
  kv::v1::RestoreSystemRowsRequest all;
  AddSystemRows(rows, all);
  const absl::StatusOr<BackupFile> written = writer.WriteSystemRows(all.SerializeAsString(), rows.size());
  if (written.ok()) *manifest.mutable_system_rows() = *written;
  return written.status();
}

}  // namespace troupe
