#include "apps/cli/backup/cluster_backup.h"

#include <algorithm>
#include <map>
#include <set>
#include <stop_token>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/restore_protection.h"
#include "apps/cli/backup/view_keeper.h"
#include "clients/cpp/internal/calls/backup_wire.h"
#include "kvstore/keyspace/slots.h"
#include "support/text.h"
#include "troupe/internal/v1/etcd_rows.pb.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {
namespace {

// Each needs up to 18 MiB of memory, and a large backup may use only 64 MiB more than a small one.
constexpr size_t kShardsAtOnce = 3;

bool HaveAllBuckets(const std::vector<BackupApi::HeldShard>& views) {
  uint32_t next = 0;
  for (const BackupApi::HeldShard& view : views) {
    if (view.first_bucket != next) return false;
    next = view.last_bucket + 1;
  }
  return next == kBuckets;
}

}  // namespace

absl::Status ClusterBackup::AddTo(BackupManifest& manifest) {
  if (absl::Status copied = CopySnapshot(); !copied.ok()) return copied;
  // The version is read after the snapshot, because an upgrade may have been finalized since the command began.
  Patience patience(call_, progress_);
  const auto cluster = patience.Repeat([this](absl::Duration left) { return call_.api.GetStatus(left); });
  if (!cluster.ok()) return cluster.status();
  manifest.set_format(BackupFormatAt(cluster->cluster_version));
  const absl::StatusOr<bool> tls_required = RequiresTls(call_, patience);
  if (!tls_required.ok()) return tls_required.status();
  manifest.set_tls_required(*tls_required);
  for (uint32_t id = 0; id < shards_.size(); ++id) {
    const CopiedShard& copied = shards_[id];
    BackupManifest::Shard& shard = *manifest.add_shards();
    shard.set_id(id);
    shard.set_revision(copied.revision);
    for (const auto& [bucket, entry] : copied.keys.buckets) *manifest.add_buckets() = entry;
    manifest.set_leased_keys(manifest.leased_keys() + copied.keys.leased_keys);
  }
  AddActorsTo(manifest);
  AddKeyspacesTo(manifest);
  return AddUsersTo(manifest);
}

std::vector<std::string> ClusterBackup::SkippedKeyspaces() const {
  std::vector<std::string> names;
  for (const CopiedShard& shard : shards_) {
    names.insert(names.end(), shard.loading_keyspaces.begin(), shard.loading_keyspaces.end());
  }
  return names;
}

absl::StatusOr<ClusterBackup::Views> ClusterBackup::OpenSnapshot(absl::Duration timeout) {
  absl::StatusOr<Views> views = call_.api.backup().OpenSnapshot(timeout);
  // A node died with the call, which writes nothing.
  if (absl::IsUnknown(views.status())) return absl::AbortedError(views.status().message());
  if (!views.ok()) return views;
  if (!HaveAllBuckets(*views)) return absl::InternalError("the node's snapshot does not have all shards");
  shards_.assign(views->size(), {});
  return views;
}

absl::Status ClusterBackup::CopySnapshot() {
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Views> views;
    Patience opening(call_, progress_);
    absl::Status status = opening.Try([&] {
      views = OpenSnapshot(opening.left());
      return views.status();
    });
    if (!status.ok()) return status;
    actor_files_ = 0;
    progress_.Count("key or actor", "keys and actors");
    status = CopyShards(*views);
    if (!absl::IsAborted(status) || attempt == Patience::kMaxAttempts) return status;
    call_.print.Note(
        absl::StrCat("note: ", std::exchange(failed_shard_, ""), " has lost its snapshot; taking another"));
    for (const CopiedShard& shard : shards_) {
      for (const auto& [bucket, entry] : shard.keys.buckets) {
        if (!entry.has_ends()) reusable_[bucket] = entry;
      }
    }
  }
}

absl::Status ClusterBackup::CopyShards(const Views& views) {
  ViewKeeper keeper(call_.api.backup(), views);
  std::stop_source failed;
  const auto call = [&](size_t shard) {
    Patience patience(call_, progress_, failed.get_token());
    absl::Status status = CopyShard(static_cast<uint32_t>(shard), views[shard], patience);
    keeper.Drop(static_cast<uint32_t>(shard));
    if (status.ok() || !failed.request_stop()) return absl::OkStatus();
    // The errors of local files and of the pipe have this code.
    if (!absl::IsInternal(status)) failed_shard_ = absl::StrCat("shard ", shard);
    return status;
  };
  return CallInParallel(shards_.size(), call, kShardsAtOnce);
}

absl::Status ClusterBackup::CopyShard(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience) {
  BackupApi& api = call_.api.backup();
  absl::StatusOr<ShardUsers> users = ReadUserRows(api, shard, held, patience);
  if (!users.ok()) return users.status();
  absl::StatusOr<ShardKeys> keys = ShardBackup({api, writer_, reusable_, progress_}, shard, held, patience).Run();
  if (!keys.ok()) return keys.status();
  shards_[shard] = {held.revision, *std::move(keys), *std::move(users), {}};
  return shards_[shard].users.has_actors ? CopyActors(shard, held, patience) : absl::OkStatus();
}

absl::Status ClusterBackup::CopyActors(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience) {
  ActorBackup backup(writer_, progress_, actor_files_);
  const absl::StatusOr<bool> more =
      ReadRowsBetween(call_.api.backup(), shard, held, {"", SystemKind::kActor}, {"", SystemKind::kEtcd}, patience,
                      [&](const std::vector<BackupApi::SystemRow>& rows) { return backup.Add(rows); });
  absl::Status read = more.value_or(false) ? CopyKeyspaces(shard, held, patience, backup) : more.status();
  if (!read.ok()) return read;
  absl::StatusOr<ShardActors> actors = std::move(backup).Finish();
  if (!actors.ok()) return actors.status();
  shards_[shard].actors = *std::move(actors);
  return absl::OkStatus();
}

// kvstore/etcd/model/rows.h has the keys.
absl::Status ClusterBackup::CopyKeyspaces(uint32_t shard, const BackupApi::HeldShard& held, Patience& patience,
                                          ActorBackup& backup) {
  constexpr SystemKind kKind = SystemKind::kEtcd;
  std::set<std::string, std::less<>> open;
  const auto take_heads = [&](const std::vector<BackupApi::SystemRow>& rows) {
    for (const BackupApi::SystemRow& row : rows) {
      internal::v1::EtcdHead head;
      if (!head.ParseFromString(row.value)) return absl::DataLossError("a keyspace is damaged; run `troupe verify`");
      if (head.closed() == internal::v1::EtcdHead::OPEN) {
        open.emplace(TagOf(row.key));
      } else if (head.closed() == internal::v1::EtcdHead::LOADING) {
        shards_[shard].loading_keyspaces.emplace_back(TagOf(row.key));
      }
    }
    return absl::OkStatus();
  };
  const auto take_rows = [&](std::vector<BackupApi::SystemRow> rows) {
    std::erase_if(rows, [&](const BackupApi::SystemRow& row) { return !open.contains(TagOf(row.key)); });
    return backup.Add(rows);
  };
  BackupApi& api = call_.api.backup();
  absl::StatusOr<bool> more = ReadRowsBetween(api, shard, held, {"h", kKind}, {"i", kKind}, patience, take_heads);
  if (more.ok()) more = ReadRowsBetween(api, shard, held, {"", kKind}, {"\xff", kKind}, patience, take_rows);
  shards_[shard].open_keyspaces = open.size();
  if (!more.value_or(false)) return more.status();
  return absl::FailedPreconditionError("the cluster has data that this release cannot back up; use a newer troupe");
}

absl::Status ClusterBackup::AddUsersTo(BackupManifest& manifest) {
  kv::v1::RestoreSystemRowsRequest all;
  for (const CopiedShard& shard : shards_) AddSystemRows(shard.users.rows, all);
  if (all.rows().empty()) return absl::OkStatus();
  const absl::StatusOr<BackupFile> written =
      writer_.WriteSystemRows(all.SerializeAsString(), static_cast<uint64_t>(all.rows_size()));
  if (written.ok()) *manifest.mutable_system_rows() = *written;
  return written.status();
}

void ClusterBackup::AddActorsTo(BackupManifest& manifest) const {
  BackupManifest::Actors actors;
  std::multimap<ActorRestoreStage, const BackupFile*> files;
  for (const CopiedShard& shard : shards_) {
    actors.set_count(actors.count() + shard.actors.count);
    actors.set_queued_messages(actors.queued_messages() + shard.actors.queued_messages);
    for (const auto& [stage, entry] : shard.actors.files) {
      if (stage != ActorRestoreStage::kKeyspaces) files.emplace(stage, &entry);
    }
  }
  for (const auto& [stage, entry] : files) *actors.add_files() = *entry;
  if (!files.empty()) *manifest.mutable_actors() = std::move(actors);
}

void ClusterBackup::AddKeyspacesTo(BackupManifest& manifest) const {
  BackupManifest::Keyspaces keyspaces;
  for (const CopiedShard& shard : shards_) {
    keyspaces.set_count(keyspaces.count() + shard.open_keyspaces);
    for (const auto& [stage, entry] : shard.actors.files) {
      if (stage == ActorRestoreStage::kKeyspaces) *keyspaces.add_files() = entry;
    }
  }
  if (keyspaces.count() != 0) *manifest.mutable_keyspaces() = std::move(keyspaces);
}

}  // namespace troupe
