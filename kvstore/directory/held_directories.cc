#include "kvstore/directory/held_directories.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"

namespace troupe {
namespace {

std::optional<FileId> FileIdAt(const std::string& path) {
  struct stat found {};
  return stat(path.c_str(), &found) == 0 ? std::optional(FileIdOf(found)) : std::nullopt;
}

bool IsAt(const file::Descriptor& held, const std::string& path) {
  struct stat found {};
  return fstat(held.get(), &found) == 0 && FileIdAt(path) == FileIdOf(found);
}

file::Descriptor OpenDirectory(const std::string& path) {
  return file::Descriptor(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

bool WasDeleted(const file::Descriptor& held) {
  struct stat found {};
  return fstat(held.get(), &found) != 0 || found.st_nlink == 0;
}

// Keeps the number of `held`, which other threads may be using.
absl::Status RestoreDirectory(const std::string& path, const file::Descriptor& held,
                              absl::FunctionRef<bool()> may_create) {
  if (IsAt(held, path)) {
    const bool writable = faccessat(AT_FDCWD, path.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) == 0;
    return writable ? absl::OkStatus() : data_dir_io::ErrnoError(errno, "write to " + path);
  }
  if (!WasDeleted(held)) return absl::FailedPreconditionError(path + " was moved or unmounted");
  if (!may_create()) return absl::NotFoundError(path + " was deleted");
  if (absl::Status made = data_dir_io::MakeDirectories(path); !made.ok()) return made;
  if (std::error_code error; !std::filesystem::is_empty(path, error) && !error) {
    return absl::FailedPreconditionError(path + " was deleted, and another directory is in its place");
  }
  const file::Descriptor made = OpenDirectory(path);
  if (made.get() < 0) return data_dir_io::ErrnoError(errno, "open " + path);
  // The lock of DirectoryLocks was on the deleted directory.
  if (flock(made.get(), LOCK_EX | LOCK_NB) != 0)
    return absl::FailedPreconditionError("another process has locked " + path);
  if (dup3(made.get(), held.get(), O_CLOEXEC) < 0) return data_dir_io::ErrnoError(errno, "open " + path);
  return absl::OkStatus();
}

}  // namespace

HeldDirectories::HeldDirectories(const std::string& root) : root_(root), first_lock_(FileIdAt(root + "/LOCK")) {
  Hold(root);
}

void HeldDirectories::Hold(const std::string& path) {
  const MutexLock lock(mutex_);
  if (directories_.contains(path)) return;
  if (file::Descriptor held = OpenDirectory(path); held.get() >= 0) directories_[path] = std::move(held);
}

absl::Status HeldDirectories::Restore() {
  const MutexLock lock(mutex_);
  for (const auto& [path, held] : directories_) {
    absl::Status status = RestoreDirectory(path, held, [this]() TROUPE_REQUIRES(mutex_) { return MayCreate(); });
    if (status.ok() && path == root_) status = RestoreLock();
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status HeldDirectories::RestoreLock() {
  const std::string path = root_ + "/LOCK";
  if (FileIdAt(path) == first_lock_ || IsAt(new_lock_, path) || !MayCreate()) return absl::OkStatus();
  file::Descriptor lock(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (lock.get() < 0) return data_dir_io::ErrnoError(errno, "open " + path);
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
    return absl::FailedPreconditionError("another process has locked " + root_);
  new_lock_ = std::move(lock);
  return absl::OkStatus();
}

std::string HeldDirectories::Resolve(const std::string& path) {
  if (Restore().ok()) return path;
  const MutexLock lock(mutex_);
  const auto held = directories_.find(path);
  return held == directories_.end() ? path : absl::StrCat("/proc/self/fd/", held->second.get());
}

absl::Status HeldDirectories::Sync(const std::string& path) {
  int descriptor = -1;
  {
    const MutexLock lock(mutex_);
    if (const auto held = directories_.find(path); held != directories_.end()) descriptor = held->second.get();
  }
  if (descriptor < 0) return file::SyncDirectory(path);
  return fsync(descriptor) == 0 ? absl::OkStatus() : file::ErrnoStatus(errno);
}

void HeldDirectories::SuspendCreationWhile(std::function<bool()> condition) {
  const MutexLock lock(mutex_);
  creation_suspended_ = std::move(condition);
}

bool HeldDirectories::RootWasDeleted() {
  const MutexLock lock(mutex_);
  const auto root = directories_.find(root_);
  return root != directories_.end() && WasDeleted(root->second);
}

void HeldDirectories::RemoveEmpty() {
  const MutexLock lock(mutex_);
  for (auto entry = directories_.rbegin(); entry != directories_.rend(); ++entry) {
    // A directory that somebody else has put at the path is left alone, because it may be the next node's.
    if (IsAt(entry->second, entry->first)) rmdir(entry->first.c_str());
  }
}

}  // namespace troupe
