#include "kvstore/directory/file_guard.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

std::string DirectoryOf(const std::string& path) { return std::filesystem::path(path).parent_path(); }

// RocksDB doubles slashes in some of its paths, and collapses them in others.
std::string KeyOfPath(std::string path) {
  path.erase(std::unique(path.begin(), path.end(), [](char a, char b) { return a == '/' && b == '/'; }), path.end());
  return path;
}

absl::Status StatusOfCall(int result) { return result == 0 ? absl::OkStatus() : file::ErrnoStatus(errno); }

// All but tables and write-ahead logs are small.
HeldFile::Mirror MirrorFor(const std::string& path) {
  return path.ends_with(".sst") || path.ends_with(".log") ? HeldFile::Mirror::kNo : HeldFile::Mirror::kYes;
}

// A start refuses a store without CURRENT, and a directory without NODE. These come last, so that it never takes an
// interrupted repair for a node that has stored less.
// Logs come before the many tables, because new writes go there.
int RepairOrder(const std::string& path) {
  if (path.ends_with("/NODE")) return 3;
  if (path.ends_with("/CURRENT")) return 2;
  return path.ends_with(".sst") ? 1 : 0;
}

}  // namespace

absl::StatusOr<std::shared_ptr<HeldFile>> FileGuard::Open(const std::string& path, HeldFile::Access access) {
  directories_.Hold(DirectoryOf(path));
  const std::string resolved = Resolve(path);
  absl::StatusOr<std::shared_ptr<HeldFile>> file;
  absl::Status opened =
      Release(path, [&] { return (file = HeldFile::Open(resolved, access, MirrorFor(path))).status(); });
  if (!opened.ok()) return opened;
  const MutexLock lock(mutex_);
  return files_[KeyOfPath(path)] = *std::move(file);
}

absl::Status FileGuard::Release(const std::string& path, Operation operation) {
  const std::shared_ptr<HeldFile> file = Find(path);
  absl::Status status = file == nullptr ? operation() : file->Release(operation);
  const MutexLock lock(mutex_);
  if (status.ok()) files_.erase(KeyOfPath(path));
  return status;
}

absl::Status FileGuard::Delete(const std::string& path) {
  const bool guarded = Find(path) != nullptr;
  Release(path, absl::OkStatus).IgnoreError();
  const absl::Status deleted = StatusOfCall(unlink(Resolve(path).c_str()));
  return guarded && absl::IsNotFound(deleted) ? absl::OkStatus() : deleted;
}

absl::Status FileGuard::AddName(const std::string& from, const std::string& to, Operation operation) {
  const std::shared_ptr<HeldFile> source = Find(from);
  absl::Status status = source == nullptr ? absl::OkStatus() : source->Rewrite(Resolve(from));
  if (status.ok()) status = Release(to, operation);
  if (!status.ok() || source == nullptr || DirectoryOf(from) != DirectoryOf(to)) return status;
  const std::shared_ptr<HeldFile> target = source->Share();
  const MutexLock lock(mutex_);
  files_[KeyOfPath(to)] = target;
  return status;
}

absl::Status FileGuard::Rename(const std::string& from, const std::string& to) {
  const std::string source = Resolve(from), target = Resolve(to);
  const auto move = [&] { return StatusOfCall(rename(source.c_str(), target.c_str())); };
  return AddName(from, to, [&] { return Release(from, move); });
}

absl::Status FileGuard::Link(const std::string& from, const std::string& to) {
  const std::string source = Resolve(from), target = Resolve(to);
  return AddName(from, to, [&] { return StatusOfCall(link(source.c_str(), target.c_str())); });
}

absl::Status FileGuard::Replace(const std::string& path, std::string_view bytes) {
  if (absl::Status ours = directories_.Restore(); !ours.ok()) return ours;
  const std::string temporary = path + ".tmp";
  const absl::StatusOr<std::shared_ptr<HeldFile>> file = Open(temporary, HeldFile::Access::kAppend);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Write(0, bytes);
  if (status.ok()) status = StatusOfCall(fsync((*file)->descriptor()));
  (*file)->Seal();
  if (status.ok()) status = Rename(temporary, path);
  if (status.ok()) return directories_.Sync(DirectoryOf(path));
  Delete(temporary).IgnoreError();
  return status;
}

FileGuard::Files FileGuard::List() const {
  const MutexLock lock(mutex_);
  return {files_.begin(), files_.end()};
}

std::shared_ptr<HeldFile> FileGuard::Find(const std::string& path) const {
  const MutexLock lock(mutex_);
  const auto found = files_.find(KeyOfPath(path));
  return found == files_.end() ? nullptr : found->second;
}

std::string FileGuard::Resolve(const std::string& path) {
  const std::string directory = DirectoryOf(path);
  return directories_.Resolve(directory) + path.substr(directory.size());
}

absl::Status FileGuard::Repair(OnDamage on_damage) {
  if (absl::Status ours = directories_.Restore(); !ours.ok()) return ours;
  Files files = List();
  std::erase_if(files, [](const auto& each) { return !each.second->FindDamage(each.first).has_value(); });
  std::ranges::sort(files, {}, [](const auto& each) { return RepairOrder(each.first); });
  // A repair that cannot finish must not fill the disk.
  std::map<std::string, uint64_t> remaining_bytes;
  for (const auto& [path, file] : files) remaining_bytes[DirectoryOf(path)] += file->size();
  absl::Status lost;
  for (const auto& [path, file] : files) {
    uint64_t& later_bytes = remaining_bytes[DirectoryOf(path)];
    later_bytes -= std::min(later_bytes, file->size());
    const std::optional<std::string> damage = file->FindDamage(path);
    if (!damage.has_value()) continue;
    if (absl::Status still_ours = directories_.Restore(); !still_ours.ok()) return still_ours;
    const std::string clause = absl::StrCat(path, " ", *damage);
    on_damage(clause);
    const absl::Status status = file->Rewrite(path, later_bytes);
    if (absl::IsDataLoss(status)) {
      lost.Update(absl::DataLossError(clause));
    } else if (!status.ok()) {
      return {status.code(), absl::StrCat(clause, ", and cannot be rewritten: ", status.message())};
    }
  }
  return lost;
}

}  // namespace troupe
