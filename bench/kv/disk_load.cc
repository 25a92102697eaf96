#include "bench/kv/disk_load.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr size_t kAppendBytes = 128;

}  // namespace

LoadResult RunSyncedAppends(const std::string& directory, absl::Duration duration, const std::atomic<bool>& stop) {
  LoadResult result;
  const std::string path = absl::StrCat(directory, "/append");
  const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (file < 0) {
    result.failed = 1;
    result.first_failure = absl::StrCat(path, ": ", std::strerror(errno));
    return result;
  }
  const std::string record(kAppendBytes, 'a');
  result = RunBlocking(duration, stop, /*max_failures=*/1, [&] {
    errno = 0;
    const ssize_t written = write(file, record.data(), record.size());
    if (written == static_cast<ssize_t>(record.size()) && fdatasync(file) == 0) return absl::OkStatus();
    // A short write sets no errno; its cause is a full disk.
    return absl::UnavailableError(absl::StrCat(path, ": ", std::strerror(errno == 0 ? ENOSPC : errno)));
  });
  close(file);
  unlink(path.c_str());
  return result;
}

void SettleDisk(const std::string& directory) {
  const int opened = open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (opened < 0) return;
  syncfs(opened);
  close(opened);
}

}  // namespace troupe
