#include "apps/cli/backup/repository/repository.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// The files that are fetched together are all open at once, and those of a remote take space in TMPDIR.
constexpr size_t kMaxFetchedFiles = 256;
constexpr uint64_t kMaxFetchedBytes = 128 << 20;

bool IsPointName(const std::string& name) {
  return name.ends_with(kPointSuffix) && TimeInPointFileName(name).has_value();
}

}  // namespace

absl::Status Repository::List() {
  absl::StatusOr<Destination::Sizes> listed = destination_->List();
  if (!listed.ok()) return listed.status();
  files_ = *std::move(listed);
  points_.clear();
  for (const auto& [name, bytes] : files_) {
    if (IsPointName(name)) points_.push_back(name);
  }
  return absl::OkStatus();
}

void Repository::AddPoint(const NamedPoint& point, uint64_t manifest_bytes) {
  for (const RestorePoint::File& file : point.manifest.files()) files_[file.name()] = file.bytes();
  files_[point.name] = manifest_bytes;
  points_.push_back(point.name);
}

absl::Status Repository::Delete(const std::function<bool(const std::string&)>& is_unneeded) {
  std::vector<std::string> manifests, others;
  for (const auto& [name, bytes] : files_) {
    if (is_unneeded(name)) (name.ends_with(kPointSuffix) ? manifests : others).push_back(name);
  }
  for (const std::vector<std::string>* names : {&manifests, &others}) {
    if (absl::Status deleted = destination_->Delete(*names); !deleted.ok()) return deleted;
    for (const std::string& name : *names) files_.erase(name);
    std::erase_if(points_, [this](const std::string& name) { return !files_.contains(name); });
  }
  return absl::OkStatus();
}

absl::StatusOr<BackupReader> Repository::OpenPlainBackup() const {
  const auto load = [destination = destination_](const std::string& name, uint64_t max_bytes, const ByteSink& sink) {
    const absl::StatusOr<Destination::Files> fetched = destination->Get({name});
    if (!fetched.ok()) return fetched.status();
    if (fetched->empty()) return absl::NotFoundError(name);
    const LocalFile& file = fetched->begin()->second;
    return file.size() > max_bytes ? absl::OutOfRangeError(name) : file.Read({0, file.size()}, sink);
  };
  return BackupReader::Open(destination_->PathOf(""), load);
}

absl::Status Repository::ReadFiles(const std::vector<std::string>& names, const FileVisitor& visit) const {
  for (auto next = names.begin(); next != names.end();) {
    std::vector<std::string> batch;
    for (uint64_t bytes = 0; next != names.end() && batch.size() < kMaxFetchedFiles && bytes < kMaxFetchedBytes;
         ++next) {
      batch.push_back(*next);
      if (const auto listed = files_.find(*next); listed != files_.end()) bytes += listed->second;
    }
    const absl::StatusOr<Destination::Files> fetched = destination_->Get(batch);
    if (!fetched.ok()) return fetched.status();
    for (const std::string& name : batch) {
      if (absl::Status visited = visit(name, ReadChecked(name, *fetched)); !visited.ok()) return visited;
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> Repository::ReadChecked(const std::string& name, const Destination::Files& fetched) const {
  const auto found = fetched.find(name);
  if (found == fetched.end()) return MissingFileError(name);
  const LocalFile& file = found->second;
  if (file.size() > kMaxPointFileBytes) return AboutFile(name, absl::DataLossError("is damaged: it is too large"));
  std::string bytes;
  bytes.reserve(file.size());
  if (absl::Status read = file.Read({0, file.size()}, AppendingTo(bytes)); !read.ok())
    return absl::DataLossError(read.message());
  if (!MatchesPointFileName(name, bytes)) return AboutFile(name, absl::DataLossError("is damaged: checksum mismatch"));
  return bytes;
}

absl::Status Repository::ReadPoints(const std::vector<std::string>& names, const PointVisitor& visit) const {
  return ReadFiles(names, [&](const std::string& name, const absl::StatusOr<std::string>& bytes) {
    if (!bytes.ok()) return visit(name, bytes.status());
    absl::StatusOr<RestorePoint> point = DecodePoint(*bytes);
    if (point.ok() && point->time() != TimeInPointFileName(name))
      point = absl::DataLossError("is damaged: it was renamed");
    return point.ok() ? visit(name, std::move(point)) : visit(name, AboutFile(name, point.status()));
  });
}

absl::StatusOr<NamedPoint> Repository::ReadPoint(const std::string& name) const {
  NamedPoint point{name};
  absl::Status read = ReadPoints({name}, [&point](const std::string&, absl::StatusOr<RestorePoint> manifest) {
    if (manifest.ok()) point.manifest.Swap(&*manifest);
    return manifest.status();
  });
  if (!read.ok()) return read;
  return point;
}

absl::StatusOr<std::optional<NamedPoint>> Repository::ReadNewestPoint() const {
  absl::Status damage;
  for (auto name = points_.rbegin(); name != points_.rend(); ++name) {
    absl::StatusOr<NamedPoint> point = ReadPoint(*name);
    if (point.ok()) return std::optional(*std::move(point));
    if (!absl::IsDataLoss(point.status())) return point.status();
    damage.Update(point.status());
  }
  if (!damage.ok()) return damage;
  return std::nullopt;
}

absl::Status Repository::ReadChain(const NamedPoint& point, const std::function<void(const NamedPoint&)>& visit) const {
  visit(point);
  const PointTime base = BaseOf(point.manifest);
  std::vector<std::string> earlier;
  for (auto name = std::make_reverse_iterator(std::ranges::lower_bound(points_, point.name));
       name != points_.rend() && TimeInPointFileName(*name) >= base; ++name) {
    earlier.push_back(*name);
  }
  PointTime reached = point.manifest.time();
  std::string wanted = point.manifest.predecessor();
  absl::Status read = ReadPoints(earlier, [&](const std::string& name, absl::StatusOr<RestorePoint> manifest) {
    // The others were stored by a second writer, which had lost the lock.
    if (name != wanted) return absl::OkStatus();
    if (!manifest.ok()) return manifest.status();
    reached = manifest->time();
    wanted = manifest->predecessor();
    visit({name, *std::move(manifest)});
    return absl::OkStatus();
  });
  return !read.ok() || reached == base ? read : MissingFileError(wanted);
}

absl::Status Repository::MissingFileError(const std::string& name) const {
  return AboutFile(name, absl::DataLossError("is missing"));
}

absl::Status Repository::AboutFile(const std::string& name, const absl::Status& error) const {
  return {error.code(), absl::StrCat(destination_->PathOf(name), " ", error.message())};
}

}  // namespace troupe
