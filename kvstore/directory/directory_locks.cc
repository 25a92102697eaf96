#include "kvstore/directory/directory_locks.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <cerrno>
#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "kvstore/directory/data_dir_io.h"

namespace troupe {
namespace {

// The kernel lists a lock as "1: FLOCK ADVISORY WRITE PID MAJOR:MINOR:INODE 0 EOF", but not that of another container.
std::string HolderOfLock(const struct stat& directory) {
  const std::string wanted =
      absl::StrFormat("%02x:%02x:%d", major(directory.st_dev), minor(directory.st_dev), directory.st_ino);
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    const std::vector<std::string> fields = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (fields.size() > 5 && fields[1] == "FLOCK" && fields[5] == wanted) return "the process with pid " + fields[4];
  }
  return "another process";
}

}  // namespace

absl::Status DirectoryLocks::Lock(const std::string& path) {
  file::Descriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0 && (errno == ENOENT || errno == ENOTDIR)) return absl::OkStatus();
  struct stat found {};
  if (directory.get() < 0 || fstat(directory.get(), &found) != 0) return data_dir_io::ErrnoError(errno, "open " + path);
  if (locked_.contains(FileIdOf(found))) return absl::OkStatus();
  if (flock(directory.get(), LOCK_EX | LOCK_NB) != 0) {
    return errno == EWOULDBLOCK ? absl::AbortedError(HolderOfLock(found))
                                : data_dir_io::ErrnoError(errno, "lock " + path);
  }
  locked_.emplace(FileIdOf(found), std::move(directory));
  return absl::OkStatus();
}

}  // namespace troupe
