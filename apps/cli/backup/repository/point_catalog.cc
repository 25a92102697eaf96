#include "apps/cli/backup/repository/point_catalog.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_format.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

// Finds out which points are whole. It takes each point's manifest, then the files of all, and then the manifests
// again, since a week's manifests of many shards would not fit into memory.
class DamageSurvey {
 public:
  explicit DamageSurvey(const Repository& repository) : repository_(repository) {}

  // The points come from the newest to the oldest. One that has expired counts only if a later one needs it.
  absl::Status AddPoint(const std::string& name, const absl::StatusOr<RestorePoint>& point, bool kept) {
    const PointTime time = TimeInPointFileName(name).value();
    if (!kept && time < needed_from_) return absl::OkStatus();
    if (!point.ok()) return AddDamage(time, point.status());
    if (kept) needed_from_ = std::min(needed_from_, BaseOf(*point));
    for (const RestorePoint::File& file : point->files())
      buckets_of_files_[file.name()] = {file.first_bucket(), file.last_bucket()};
    predecessors_.insert(point->predecessor());
    return absl::OkStatus();
  }

  absl::Status ReadData(PointTime kept_from, ProgressLine& progress) {
    for (const std::string& name : predecessors_) {
      const std::optional<PointTime> time = TimeInPointFileName(name);
      if (!time.has_value() || *time < std::min(needed_from_, kept_from) || repository_.files().contains(name))
        continue;
      AddDamage(*time, repository_.MissingFileError(name)).IgnoreError();
    }
    std::vector<std::string> names;
    names.reserve(buckets_of_files_.size());
    for (const auto& [name, buckets] : buckets_of_files_) names.push_back(name);
    return repository_.ReadFiles(names, [&](const std::string& name, const absl::StatusOr<std::string>& bytes) {
      progress.Add(1);
      if (progress.interrupted()) return absl::CancelledError("interrupted");
      return bytes.ok() ? absl::OkStatus()
                        : AddDamage(TimeInPointFileName(name).value(), bytes.status(), buckets_of_files_[name]);
    });
  }

  bool IsWhole(const RestorePoint& point) const {
    return std::ranges::none_of(losses_, [&](const Loss& loss) {
      return loss.time <= point.time() && std::ranges::any_of(point.shards(), [&](const RestorePoint::Shard& shard) {
               return shard.copied_at() <= loss.time && shard.first_bucket() <= loss.buckets.second &&
                      loss.buckets.first <= shard.last_bucket();
             });
    });
  }

  // A running backup may have deleted expired files since the repository was listed. It deletes the oldest, manifests
  // first, so no manifest is left from before such a file.
  absl::Status ExcuseExpiredFiles() {
    if (losses_.empty()) return absl::OkStatus();
    Repository now = repository_;
    if (absl::Status listed = now.List(); !listed.ok() || now.points().empty()) return listed;
    const PointTime was_oldest = TimeInPointFileName(repository_.points().front()).value();
    const PointTime oldest = TimeInPointFileName(now.points().front()).value();
    std::erase_if(losses_, [&](const Loss& loss) { return was_oldest <= loss.time && loss.time < oldest; });
    return absl::OkStatus();
  }

  std::vector<absl::Status> errors() const {
    std::vector<absl::Status> errors;
    errors.reserve(losses_.size());
    for (const Loss& loss : losses_) errors.push_back(loss.error);
    return errors;
  }

 private:
  using Buckets = std::pair<uint32_t, uint32_t>;  // the first and the last
  struct Loss {
    PointTime time = 0;
    Buckets buckets;
    absl::Status error;
  };

  // Returns the error if it is no damage.
  absl::Status AddDamage(PointTime time, const absl::Status& error, Buckets buckets = {0, kBuckets - 1}) {
    if (!absl::IsDataLoss(error)) return error;
    losses_.push_back({time, buckets, error});
    return absl::OkStatus();
  }

  const Repository& repository_;
  PointTime needed_from_ = INT64_MAX;
  std::map<std::string, Buckets> buckets_of_files_;
  std::set<std::string> predecessors_;
  std::vector<Loss> losses_;
};

}  // namespace

absl::StatusOr<PointCatalog> PointCatalog::Read(const Repository& repository) {
  PointCatalog catalog(repository);
  absl::Status read = catalog.AddPoints();
  if (read.ok() && repository.has_plain_backup()) read = catalog.AddPlainBackup();
  if (!read.ok()) return read;
  if (catalog.entries_.empty()) {
    return absl::NotFoundError(
        absl::StrCat(repository.destination().name(), " holds no finished backup",
                     repository.files().empty()
                         ? ": it does not exist, or shows no files; check the path, and any password in rclone"
                         : "; check the path, or if a backup was interrupted, run it again"));
  }
  std::ranges::stable_sort(catalog.entries_, {}, &Entry::time);
  return catalog;
}

absl::Status PointCatalog::AddPoints() {
  const absl::StatusOr<std::optional<NamedPoint>> newest = repository_->ReadNewestPoint();
  if (!newest.ok() || !newest->has_value()) return newest.status();
  kept_from_ = (*newest)->manifest.kept_from();
  for (const RestorePoint::Shard& shard : (*newest)->manifest.shards())
    highest_revision_ = std::max(highest_revision_, shard.revision());
  std::map<PointTime, uint64_t> bytes;
  for (const auto& [name, size] : repository_->files()) {
    if (const std::optional<PointTime> time = TimeInPointFileName(name)) bytes[*time] += size;
  }
  for (const std::string& name : repository_->points()) {
    const PointTime time = TimeInPointFileName(name).value();
    if (time >= kept_from_) entries_.push_back({time, name, bytes[time]});
  }
  return absl::OkStatus();
}

absl::Status PointCatalog::AddPlainBackup() {
  const absl::StatusOr<BackupReader> plain = repository_->OpenPlainBackup();
  // Its damage must not keep anybody from the points that have followed it.
  if (!plain.ok()) return absl::IsDataLoss(plain.status()) && !entries_.empty() ? absl::OkStatus() : plain.status();
  const BackupManifest& manifest = plain->manifest();
  const uint64_t bytes = BytesOfFiles(manifest.buckets()) + BytesOfFiles(manifest.actors().files()) +
                         BytesOfFiles(manifest.keyspaces().files());
  entries_.push_back({std::max<PointTime>(absl::ToUnixMillis(TimeOfBackup(manifest)), 0), kBackupManifestName, bytes});
  return absl::OkStatus();
}

absl::StatusOr<PointCatalog::Entry> PointCatalog::Find(PointTime at) const {
  const auto later = std::ranges::upper_bound(entries_, at, {}, &Entry::time);
  if (later != entries_.begin()) return *std::prev(later);
  return absl::NotFoundError(absl::StrCat(repository_->destination().name(), " has no restore point at or before ",
                                          PointTimeText(at), "; its first is from ", PointTimeText(later->time)));
}

absl::StatusOr<PointCatalog::Damage> PointCatalog::Check(PointTime until, ProgressLine& progress) const {
  std::vector<std::string> names(repository_->points().rbegin(), repository_->points().rend());
  std::erase_if(names, [until](const std::string& name) { return TimeInPointFileName(name) > until; });
  const auto is_kept = [this](const std::string& name) { return TimeInPointFileName(name) >= kept_from_; };
  DamageSurvey survey(*repository_);
  progress.Count("file", "files");
  absl::Status read =
      repository_->ReadPoints(names, [&](const std::string& name, const absl::StatusOr<RestorePoint>& point) {
        progress.Add(1);
        return progress.interrupted() ? absl::CancelledError("interrupted")
                                      : survey.AddPoint(name, point, is_kept(name));
      });
  if (read.ok()) read = survey.ReadData(kept_from_, progress);
  if (read.ok()) read = survey.ExcuseExpiredFiles();
  if (!read.ok()) return read;

  Damage damage{survey.errors()};
  read = repository_->ReadPoints(names, [&](const std::string& name, const absl::StatusOr<RestorePoint>& point) {
    if (!point.ok() || !is_kept(name) || !survey.IsWhole(*point)) return absl::OkStatus();
    damage.newest_whole = point->time();
    return absl::AlreadyExistsError("found");
  });
  if (!read.ok() && !damage.newest_whole.has_value()) return read;
  return damage;
}

}  // namespace troupe
