#include "apps/cli/backup/snapshot_copier.h"

#include <cstddef>
#include <stop_token>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "apps/cli/backup/restore_protection.h"
#include "apps/cli/backup/restore_space.h"
#include "apps/cli/backup/view_keeper.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

// Each needs up to 18 MiB of memory, and a large backup may use only 64 MiB more than a small one.
constexpr size_t kShardsAtOnce = 3;
constexpr absl::Duration kCloseSnapshotTimeout = absl::Seconds(2);

bool HaveAllBuckets(const std::vector<BackupApi::HeldShard>& views) {
  uint32_t next = 0;
  for (const BackupApi::HeldShard& view : views) {
    if (view.first_bucket != next) return false;
    next = view.last_bucket + 1;
  }
  return next == kBuckets;
}

}  // namespace

absl::StatusOr<uint64_t> ShardView::ReadKeys(
    const std::function<absl::Status(std::vector<BackupApi::Key>)>& take) const {
  BackupApi::ShardQuery query{.shard = shard, .moment = held.moment, .continuous = held.continuous};
  uint64_t leased_keys = 0;
  do {
    auto part = patience.ReadView([&](absl::Duration timeout) { return api.ReadShard(query, timeout); });
    if (!part.ok()) return part.status();
    if (absl::Status taken = take(std::move(part->keys)); !taken.ok()) return taken;
    leased_keys += part->leased_keys;
    query.cursor = std::move(part->cursor);
  } while (!query.cursor.empty());
  return leased_keys;
}

absl::StatusOr<bool> ShardView::ReadRows(
    const RowKey& after, const RowKey& before,
    const std::function<absl::Status(std::vector<BackupApi::SystemRow>)>& take) const {
  return ReadRowsBetween(api, shard, held, after, before, patience, take);
}

absl::Status SnapshotCopier::Run(const std::function<void(const Views&)>& begin,
                                 const std::function<absl::Status(const ShardView&)>& copy) {
  for (int attempt = 1;; ++attempt) {
    const absl::StatusOr<Views> views = OpenSnapshot();
    if (!views.ok()) return views.status();
    begin(*views);
    absl::Status status = CopyShards(*views, copy);
    call_.api.backup().CloseSnapshot(*views, kCloseSnapshotTimeout).IgnoreError();  // it would also expire
    if (!absl::IsAborted(status) || attempt == Patience::kMaxAttempts) return status;
    call_.print.Note(
        absl::StrCat("note: ", std::exchange(failed_shard_, ""), " has lost its snapshot; taking another"));
  }
}

ExitCode SnapshotCopier::Failed(const absl::Status& error) const {
  return call_.print.interrupted() ? call_.print.Interrupted()
                                   : call_.print.Failed(error, Printer::Effect::kReads, failed_shard_);
}

absl::StatusOr<SnapshotCopier::Views> SnapshotCopier::OpenSnapshot() {
  const auto open = [this](absl::Duration timeout) { return call_.api.backup().OpenSnapshot(timeout, continuous_); };
  // Each failed attempt holds up writes for a moment, and a continuous backup tries again anyway.
  absl::StatusOr<Views> views =
      continuous_ ? open(call_.invocation.settings.timeout) : Patience(call_, progress_).Repeat(open);
  if (views.ok() && !HaveAllBuckets(*views)) return absl::InternalError("the node's snapshot does not have all shards");
  return views;
}

absl::Status SnapshotCopier::CopyShards(const Views& views, const std::function<absl::Status(const ShardView&)>& copy) {
  ViewKeeper keeper(call_.api.backup(), views);
  std::stop_source failed;
  const auto call = [&](size_t index) {
    const auto shard = static_cast<uint32_t>(index);
    Patience patience(call_, progress_, failed.get_token());
    absl::Status status = copy({call_.api.backup(), shard, views[shard], patience});
    keeper.Drop(shard);
    if (status.ok() || !failed.request_stop()) return absl::OkStatus();
    // The errors of the destination and of the pipe have this code.
    if (!absl::IsInternal(status)) failed_shard_ = absl::StrCat("shard ", shard);
    return status;
  };
  return CallInParallel(views.size(), call, kShardsAtOnce);
}

absl::Status DescribeCluster(CommandCall call, ProgressLine& progress, BackupManifest& manifest) {
  Patience patience(call, progress);
  const auto cluster = patience.Repeat([&](absl::Duration left) { return call.api.GetStatus(left); });
  if (!cluster.ok()) return cluster.status();
  manifest.set_cluster_id(cluster->cluster_id);
  manifest.set_format(BackupFormatAt(cluster->cluster_version));
  const absl::StatusOr<bool> tls_required = RequiresTls(call, patience);
  if (!tls_required.ok()) return tls_required.status();
  manifest.set_tls_required(*tls_required);
  manifest.set_stored_bytes(StoredBytesOfCluster(call.api, call.invocation.settings.timeout).value_or(0));
  return absl::OkStatus();
}

}  // namespace troupe
