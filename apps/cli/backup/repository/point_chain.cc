#include "apps/cli/backup/repository/point_chain.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "kvstore/directory/data_dir_io.h"
#include "kvstore/keyspace/content_hash.h"

namespace troupe {
namespace {

// Also for a file that is still being written.
std::optional<PointTime> TimeOfPointFile(const std::string& name) {
  return TimeInPointFileName(std::string(absl::StripSuffix(name, kUnfinishedSuffix)));
}

// What an interrupted first backup, also of an earlier release, or a new volume may have.
bool MayPrecedeFirstPoint(const std::string& name) {
  return TimeOfPointFile(name).has_value() || ChecksumInFileName(name).has_value() || name == kBackupLockName ||
         name == absl::StrCat(kBackupManifestName, kUnfinishedSuffix) || data_dir_io::IsVolumeMetadata(name);
}

absl::Status OtherClusterError(const Destination& destination, const std::string& made) {
  return absl::FailedPreconditionError(absl::StrCat(destination.name(), " holds the backup of another cluster, made ",
                                                    made,
                                                    "; name a new directory, also after a restore or a recovery"));
}

}  // namespace

absl::Status PointChain::CheckOwner(const std::string& cluster_id) {
  if (absl::Status listed = repository_.List(); !listed.ok()) return listed;
  absl::StatusOr<std::optional<NamedPoint>> newest = repository_.ReadNewestPoint();
  if (!newest.ok()) return newest.status();
  newest_ = *std::move(newest);
  if (newest_.has_value()) {
    if (newest_->manifest.cluster_id() == cluster_id) return absl::OkStatus();
    return OtherClusterError(repository_.destination(), PointTimeText(newest_->manifest.time()));
  }
  if (repository_.has_plain_backup()) {
    const absl::StatusOr<BackupReader> plain = repository_.OpenPlainBackup();
    if (!plain.ok()) return plain.status();
    plain_backup_time_ = absl::ToUnixMillis(TimeOfBackup(plain->manifest()));
    return plain->manifest().cluster_id() == cluster_id
               ? absl::OkStatus()
               : OtherClusterError(repository_.destination(), plain->manifest().made());
  }
  for (const auto& [name, bytes] : repository_.files()) {
    if (MayPrecedeFirstPoint(name)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        repository_.destination().name(), " holds something else, such as ", name, "; name a new directory"));
  }
  return absl::OkStatus();
}

absl::Status PointChain::Load() {
  if (!newest_.has_value() || newest_->name != loaded_) {
    loaded_.clear();
    needed_.clear();
    damage_ = absl::OkStatus();
    if (!newest_.has_value()) return absl::OkStatus();
    absl::Status read = repository_.ReadChain(*newest_, [this](const NamedPoint& point) { AddNeededFiles(point); });
    if (!read.ok() && !absl::IsDataLoss(read)) return read;
    damage_ = std::move(read);
    loaded_ = newest_->name;
  }
  if (const std::string& last = repository_.points().back(); last != newest_->name) {
    damage_.Update(repository_.AboutFile(last, absl::DataLossError("is damaged")));
  }
  CheckNeededFiles();
  return absl::OkStatus();
}

absl::Status PointChain::Recheck() {
  absl::Status listed = repository_.List();
  if (listed.ok()) CheckNeededFiles();
  return listed;
}

void PointChain::AddNeededFiles(const NamedPoint& point) {
  needed_[point.name] = repository_.files().at(point.name);
  for (const RestorePoint::File& file : point.manifest.files()) needed_[file.name()] = file.bytes();
}

void PointChain::CheckNeededFiles() {
  for (const auto& [name, bytes] : needed_) {
    const auto listed = repository_.files().find(name);
    if (listed == repository_.files().end()) {
      damage_.Update(repository_.MissingFileError(name));
    } else if (listed->second != bytes) {
      damage_.Update(repository_.AboutFile(name, absl::DataLossError("is damaged: its size has changed")));
    }
  }
}

absl::Status PointChain::DeleteUnfinished(absl::Time now) {
  // Older data without a manifest stays until it expires, because somebody may yet put the lost manifest back.
  const PointTime newest = repository_.points().empty() ? 0 : TimeInPointFileName(repository_.points().back()).value();
  return repository_.Delete([&](const std::string& name) {
    const std::optional<PointTime> time = TimeOfPointFile(name);
    return time > newest && time < absl::ToUnixMillis(now - kUnfinishedGrace);
  });
}

uint64_t PointChain::repository_id() const {
  const uint64_t stored = newest_.has_value() ? newest_->manifest.repository_id() : 0;
  return stored != 0 ? stored : ChecksumOf(repository_.destination().UniqueName()) | 1;
}

absl::Duration PointChain::keep() const {
  const int64_t stored = newest_.has_value() ? newest_->manifest.keep_ms() : 0;
  return keep_.value_or(stored > 0 ? absl::Milliseconds(stored) : kDefaultKeep);
}

PointTime PointChain::NextTime(absl::Time now) const {
  const PointTime newest =
      repository_.points().empty() ? plain_backup_time_ : TimeInPointFileName(repository_.points().back()).value();
  // It is rounded up, so that a point has no write from after its time.
  return std::max(absl::ToUnixMillis(now), newest) + 1;
}

PointTime PointChain::KeptFromAt(PointTime time) const {
  const int64_t keep_ms = absl::ToInt64Milliseconds(keep());
  const int64_t longest_pause = keep_ms / static_cast<int64_t>(kMinKeptPoints - 1);
  const std::vector<std::string>& points = repository_.points();
  PointTime kept_from = time;
  int64_t age = 0;
  for (auto point = points.rbegin(); point != points.rend(); ++point) {
    const PointTime earlier = TimeInPointFileName(*point).value();
    age += std::min(kept_from - earlier, longest_pause);
    if (age > keep_ms) break;
    kept_from = earlier;
  }
  // A longer `keep` cannot bring back the points that have expired.
  return std::max(kept_from, newest_.has_value() ? newest_->manifest.kept_from() : 0);
}

absl::Status PointChain::Commit(RestorePoint& point, absl::Time now) {
  // Another backup may have taken the files of so slow a point for leftovers.
  if (now - absl::FromUnixMillis(point.time()) > kUnfinishedGrace / 2) {
    if (absl::Status listed = repository_.List(); !listed.ok()) return listed;
    for (const RestorePoint::File& file : point.files()) {
      if (!repository_.files().contains(file.name())) return repository_.MissingFileError(file.name());
    }
  }
  point.set_repository_id(repository_id());
  point.set_keep_ms(absl::ToInt64Milliseconds(keep()));
  point.set_predecessor(newest_.has_value() ? newest_->name : "");
  point.set_kept_from(KeptFromAt(point.time()));
  const std::string bytes = EncodeFrame(point);
  NamedPoint named{PointFileName(point.time(), bytes, kPointSuffix), point};
  if (absl::Status stored = repository_.destination().Put(named.name, bytes); !stored.ok()) return stored;
  repository_.AddPoint(named, bytes.size());
  AddNeededFiles(named);
  const PointTime base = BaseOf(point);
  while (TimeInPointFileName(needed_.begin()->first) < base) needed_.erase(needed_.begin());
  loaded_ = named.name;
  newest_ = std::move(named);
  damage_ = absl::OkStatus();
  return absl::OkStatus();
}

absl::Status PointChain::DeleteExpired() {
  const std::vector<std::string>& points = repository_.points();
  const auto time_of = [](const std::string& name) { return TimeInPointFileName(name).value(); };
  const auto oldest_kept = std::ranges::lower_bound(points, newest_.value().manifest.kept_from(), {}, time_of);
  if (oldest_kept == points.begin() || oldest_kept == points.end()) return absl::OkStatus();
  const absl::StatusOr<NamedPoint> oldest = repository_.ReadPoint(*oldest_kept);
  // Nobody knows what a damaged point needs, so everything stays until that point has expired too.
  if (!oldest.ok()) return absl::IsDataLoss(oldest.status()) ? absl::OkStatus() : oldest.status();
  const PointTime needed_from = std::min(BaseOf(oldest->manifest), BaseOf(newest_->manifest));
  return repository_.Delete(
      [needed_from](const std::string& name) { return TimeOfPointFile(name).value_or(needed_from) < needed_from; });
}

bool PointChain::MakeRoom(absl::Time now) {
  if (previous() == nullptr || keep() >= absl::Milliseconds(previous()->keep_ms())) return false;
  newest_->manifest.set_kept_from(KeptFromAt(NextTime(now)));
  const size_t before = repository_.files().size();
  return DeleteExpired().ok() && repository_.files().size() < before;
}

}  // namespace troupe
