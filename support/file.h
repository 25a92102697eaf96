// Reads and durably writes whole files. The message of an error is only its cause, such as "Permission denied": the
// caller knows what the file is for, and adds its name and the remedy.
#ifndef TROUPE_SUPPORT_FILE_H_
#define TROUPE_SUPPORT_FILE_H_

#include <sys/types.h>
#include <unistd.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace troupe::file {

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(other.Release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor() { Close(); }

  int get() const { return fd_; }
  int Release() { return std::exchange(fd_, -1); }
  void Close() {
    if (fd_ >= 0) close(Release());
  }

 private:
  int fd_;
};

// The status for an errno. It is never INVALID_ARGUMENT or OUT_OF_RANGE, which Read reserves.
absl::Status ErrnoStatus(int error);

// INVALID_ARGUMENT if it is not a regular file, and OUT_OF_RANGE if it is too large. A FIFO does not block the call.
absl::StatusOr<std::string> Read(const std::string& path, size_t max_bytes);

struct WriteOptions {
  mode_t mode = 0600;
  // Fails if the file exists, since it might have a wider mode or be a link.
  bool exclusive = false;
};

// Writes the file in place and syncs it, but not its directory.
absl::Status Write(const std::string& path, std::string_view bytes, const WriteOptions& options = {});

// Writes `temporary` and renames it to `path`, in the same directory. After a crash, `path` has the old or the new
// bytes, and after success the new ones.
absl::Status Replace(const std::string& path, const std::string& temporary, std::string_view bytes,
                     const WriteOptions& options = {});

absl::Status SyncDirectory(const std::string& path);

}  // namespace troupe::file

#endif  // TROUPE_SUPPORT_FILE_H_
