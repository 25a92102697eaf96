#include "apps/cli/backup/backup_actor_restore.h"

#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_actors.h"
#include "apps/cli/backup/backup_parallel.h"
#include "apps/cli/backup/backup_system_rows.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

absl::Status OtherActorsError() {
  return absl::AlreadyExistsError(
      "the cluster has its own durable actors, which differ from the backup's; nothing was restored; restore into a "
      "new "
      "cluster, or keep the cluster's actors with --skip-actors");
}

uint64_t IdOfActorFiles(const BackupManifest::Actors& actors) {
  std::string names;
  for (const BackupFile& file : actors.files()) names += file.file();
  return ChecksumOf(names) | 1;
}

absl::StatusOr<BackupApi::ActorRestoreMark> ReadActorRestoreMark(CommandCall call, Patience& patience) {
  absl::StatusOr<BackupApi::ActorRestoreMark> mark;
  absl::Status status = patience.Try([&] {
    mark = call.api.backup().TrackActorRestore({}, patience.left());
    return mark.status();
  });
  if (!status.ok()) return status;
  return mark;
}

}  // namespace

absl::StatusOr<bool> HasPartOfActors(CommandCall call, const BackupManifest::Actors& actors, Patience& patience) {
  const absl::StatusOr<BackupApi::ActorRestoreMark> mark = ReadActorRestoreMark(call, patience);
  if (!mark.ok()) return mark.status();
  return mark->backup == IdOfActorFiles(actors) && std::cmp_less(mark->steps, actors.files_size());
}

void ActorRestore::RowsDigest::Add(const BackupReader::SystemRows& more) {
  rows += more.size();
  for (const BackupApi::SystemRow& row : more) {
    hash += ChecksumOf(absl::StrCat(row.kind, " ", row.version, " ", ChecksumOf(row.value), " ", row.key));
  }
}

absl::Status ActorRestore::VerifyFiles() {
  for (const BackupFile& file : actors_.files()) {
    const auto rows = backup_.ReadSystemRows(file);
    if (!rows.ok()) return rows.status();
    digest_.Add(*rows);
    ++files_;
  }
  id_ = IdOfActorFiles(actors_);
  return absl::OkStatus();
}

absl::Status ActorRestore::CheckCluster(bool again) {
  if (files_ == 0) return absl::OkStatus();
  const absl::StatusOr<BackupApi::ActorRestoreMark> mark = ReadActorRestoreMark(call_, patience_);
  if (!mark.ok()) return mark.status();
  if (mark->backup != id_) return patience_.TryWithViews([&] { return CompareWithCluster(); });
  if (!again) {
    return absl::AlreadyExistsError(
        "the cluster has actors from this backup already; to resume an interrupted restore, add --again");
  }
  complete_files_ = mark->steps;
  return absl::OkStatus();
}

absl::Status ActorRestore::CompareWithCluster() {
  RowsDigest found;
  const auto take = [&](const BackupReader::SystemRows& rows) {
    found.Add(rows);
    return found.rows > digest_.rows ? OtherActorsError() : absl::OkStatus();
  };
  BackupApi& api = call_.api.backup();
  absl::Status read = HoldEachShard(api, patience_, [&](uint32_t shard, const BackupApi::HeldShard& held) {
    return ReadRowsBetween(api, shard, held, {"", SystemKind::kActor}, {"", SystemKind::kEtcd}, patience_, take)
        .status();
  });
  if (!read.ok()) return read;
  if (found == digest_) complete_files_ = files_;
  return found == digest_ || found.rows == 0 ? absl::OkStatus() : OtherActorsError();
}

absl::Status ActorRestore::Write() {
  if (complete_files_ >= files_) return absl::OkStatus();
  progress_.Count("row of actors", "rows of actors");
  absl::Status status = RecordProgress();
  while (status.ok() && complete_files_ < files_) {
    if (call_.print.interrupted()) return absl::CancelledError("interrupted");
    const auto rows = backup_.ReadSystemRows(actors_.files(static_cast<int>(complete_files_)));
    if (!rows.ok()) return rows.status();
    if (status = patience_.Try([&] { return WriteFile(*rows); }); !status.ok()) return status;
    progress_.Add(rows->size());
    ++complete_files_;
    status = RecordProgress();
  }
  return status;
}

absl::Status ActorRestore::WriteFile(const BackupReader::SystemRows& rows) {
  const std::vector<std::span<const BackupApi::SystemRow>> batches = SplitIntoBatches(rows);
  const absl::Duration timeout = patience_.left();
  return CallInParallel(batches.size(), [&](size_t i) {
    const absl::StatusOr<std::string> conflict = call_.api.backup().RestoreActorRows(batches[i], timeout);
    if (!conflict.ok() || conflict->empty()) return conflict.status();
    return absl::AlreadyExistsError(
        absl::StrCat("the actor ", KeyForPeople(TagOf(*conflict)),
                     " was called before the restore was complete, so this cluster's actors are inconsistent; restore "
                     "into a new cluster, and keep clients away until that has finished"));
  });
}

absl::Status ActorRestore::RecordProgress() {
  return patience_.Try([&] {
    const auto mark = call_.api.backup().TrackActorRestore({id_, complete_files_}, patience_.left());
    if (!mark.ok() || (mark->backup == id_ && mark->steps == complete_files_)) return mark.status();
    return absl::AlreadyExistsError("another restore is writing to this cluster; run only one, into a new cluster");
  });
}

}  // namespace troupe
