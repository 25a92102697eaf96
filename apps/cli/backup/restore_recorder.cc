#include "apps/cli/backup/restore_recorder.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/content_hash.h"
#include "support/text.h"

namespace troupe {
namespace {

// Clusters store it, so it must be the same in every release. The names of the files have their checksums.
uint64_t IdOfBackup(const BackupManifest& manifest) {
  return ChecksumOf(manifest.cluster_id() + absl::StrJoin(ListedFileNames(manifest), "")) | 1;
}

std::string DescribeBackup(const BackupManifest& manifest) {
  return Escaped(absl::StrCat("the backup of cluster ", manifest.cluster_id().substr(0, 8), " from ",
                              manifest.made().substr(0, 24)));
}

absl::Status SetRestoring(CommandCall call, bool restoring, const std::string& origin, Patience& patience) {
  cluster::v1::ConfigurePlacementRequest request;
  request.set_restoring(restoring);
  request.set_restored_from(origin);
  return patience.Try([&] { return call.placement.ConfigurePlacement(request, patience.left()); });
}

}  // namespace

bool IsClosedForRestore(CommandCall call) {
  const auto placement = call.placement.GetPlacement(call.invocation.settings.timeout);
  return placement.ok() && placement->restoring();
}

absl::StatusOr<bool> AbandonRestore(CommandCall call, Patience& patience) {
  const auto record = [&](const BackupApi::RestoreRecord& next) {
    return patience.Repeat(
        [&](absl::Duration timeout) { return call.api.backup().RecordRestore(next, next.id, timeout); });
  };
  const absl::StatusOr<BackupApi::RestoreRecord> last = record({});
  if (!last.ok()) return last.status();
  const bool unfinished = last->id != 0 && !last->finished;
  if (unfinished) {
    if (const auto ended = record({last->id, last->description, /*finished=*/true}); !ended.ok()) return ended.status();
  }
  const auto placement = patience.Repeat([&](absl::Duration timeout) { return call.placement.GetPlacement(timeout); });
  if (!placement.ok()) return placement.status();
  if (!placement->restoring()) return unfinished;
  // The cluster lacks data of the one that was backed up, so that one's clients must not move here by themselves.
  if (absl::Status opened = SetRestoring(call, false, /*origin=*/"", patience); !opened.ok()) return opened;
  return true;
}

absl::Status RestoreRecorder::CheckCluster(const KvApi::ClusterStatus& cluster, bool has_keys) {
  const absl::StatusOr<BackupApi::RestoreRecord> read = Exchange({});
  if (!read.ok()) return read.status();
  const BackupApi::RestoreRecord& last = *read;
  can_close_ = cluster.cluster_version >= kRestoreGuardVersion;
  is_own_backup_ = cluster.cluster_id == manifest_.cluster_id();
  const bool again = call_.invocation.Has("--again"), mix = call_.invocation.Has("--mix");
  // A cluster without keys may be in use for its actors or keyspaces.
  in_use_ = has_keys || mix || (again && is_own_backup_);
  if (mix) return absl::OkStatus();
  // A restore finishes its record before it opens the cluster, and may have been interrupted in between.
  if (last.id != 0 && (!last.finished || IsClosedForRestore(call_))) {
    if (last.id == IdOfBackup(manifest_)) return absl::OkStatus();
    return absl::AlreadyExistsError(absl::StrCat(
        "the cluster has an unfinished restore of ", Escaped(last.description),
        ", and this is another one: ", DescribeBackup(manifest_),
        "; nothing was restored; resume with the first, restore into a new cluster, or combine the two with --mix"));
  }
  // A restore may have been interrupted before it was recorded.
  const bool is_new_cluster = last.id == 0 && !in_use_;
  if (!again || is_new_cluster) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat(
      "no restore is unfinished, so --again has nothing to resume",
      last.id == 0 ? "" : "; the cluster was restored from " + Escaped(last.description),
      "; nothing was restored; to write all of the backup's keys that are missing, even deleted ones, use --mix"));
}

absl::Status RestoreRecorder::CloseCluster() {
  return can_close_ && !in_use_ ? SetRestoring(call_, true, /*origin=*/"", patience_) : absl::OkStatus();
}

absl::Status RestoreRecorder::Finish() {
  absl::Status stored = Store(/*finished=*/true);
  if (!stored.ok() || !can_close_) return stored;
  const Invocation& flags = call_.invocation;
  // Otherwise the old cluster's clients would miss data here, or find that of others.
  const bool is_copy = !manifest_.incomplete() && !flags.Has("--mix") &&
                       (!flags.Has("--skip-actors") || manifest_.actors().files().empty()) &&
                       (!flags.Has("--skip-keyspaces") || manifest_.keyspaces().count() == 0);
  return SetRestoring(call_, false, is_copy && !is_own_backup_ ? manifest_.cluster_id() : "", patience_);
}

absl::Status RestoreRecorder::Begin() { return Store(/*finished=*/false); }

absl::Status RestoreRecorder::Store(bool finished) {
  const uint64_t id = IdOfBackup(manifest_);
  const absl::StatusOr<BackupApi::RestoreRecord> stored = Exchange({id, DescribeBackup(manifest_), finished});
  if (!stored.ok() || stored->id == id) return stored.status();
  return absl::AlreadyExistsError(absl::StrCat("another restore has begun meanwhile, of ", Escaped(stored->description),
                                               "; run only one, into a new cluster"));
}

absl::StatusOr<BackupApi::RestoreRecord> RestoreRecorder::Exchange(const BackupApi::RestoreRecord& record) {
  absl::StatusOr<BackupApi::RestoreRecord> stored;
  const absl::Status status = patience_.Try([&] {
    stored = call_.api.backup().RecordRestore(record, recorded_id_, patience_.left());
    return stored.status();
  });
  if (status.ok()) recorded_id_ = stored->id;
  return stored;
}

}  // namespace troupe
