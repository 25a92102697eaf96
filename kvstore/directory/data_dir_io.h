// File system calls for the data directory, with errors that name the path and the remedy.
#ifndef TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_
#define TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_

#include <unistd.h>

#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"

namespace troupe::data_dir_io {

class FileDescriptor {
 public:
  explicit FileDescriptor(int fd) : fd_(fd) {}
  ~FileDescriptor() {
    if (fd_ >= 0) close(fd_);
  }
  FileDescriptor(const FileDescriptor&) = delete;
  FileDescriptor& operator=(const FileDescriptor&) = delete;

  int get() const { return fd_; }
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// Returns "cannot <what>: <errno's text>", with what can be done about it.
absl::Status ErrnoError(int error, const std::string& what);

absl::Status SyncDirectory(const std::string& path);

// Writes a file so that after a crash at any moment `path` holds the old text or the new one, whole.
absl::Status WriteFileAtomically(const std::string& directory, const std::string& path, std::string_view text);

// Makes `path` and its parents that are missing, so that they survive a power failure.
absl::Status MakeDirectories(const std::filesystem::path& path);

bool Exists(const std::string& path);

// Whether a file system, a storage server or a tool puts an entry of this name into a directory that is otherwise
// empty. Other hidden files do count as content: a home directory may have nothing else.
bool IsVolumeMetadata(const std::string& name);

}  // namespace troupe::data_dir_io

#endif  // TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_
