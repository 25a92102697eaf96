// Moves the bytes of a backup in pieces, so that no file has to fit into memory.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_IO_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_IO_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "support/file.h"

namespace troupe {

using ByteSink = std::function<absl::Status(std::string_view piece)>;
// Gives all its bytes to the sink, and stops at the sink's first error. It may be called again.
using ByteSource = std::function<absl::Status(const ByteSink& sink)>;

inline ByteSink AppendingTo(std::string& bytes) {
  return [&bytes](std::string_view piece) {
    bytes.append(piece);
    return absl::OkStatus();
  };
}

struct FileExtent {
  uint64_t offset = 0;
  uint64_t bytes = 0;
};

// An open regular file. Its own errors are kInternal, so they are never retried.
class LocalFile {
 public:
  // `flags` are those of open(2). Only the owner can read a new file.
  static absl::StatusOr<LocalFile> Open(const std::string& path, int flags);
  // Unlinks the file at once, so that nothing is left behind however the process ends.
  static absl::StatusOr<LocalFile> CreateInTmpdir();

  uint64_t size() const { return size_; }
  absl::Status Append(std::string_view bytes);
  absl::Status Read(FileExtent extent, const ByteSink& sink) const;

 private:
  LocalFile(std::string name, const char* remedy) : name_(std::move(name)), remedy_(remedy) {}

  absl::Status Error(const char* doing, int error) const;

  std::string name_;
  const char* remedy_;
  file::Descriptor descriptor_;
  uint64_t size_ = 0;
};

// Opens those of the files that exist.
absl::StatusOr<std::map<std::string, LocalFile>> OpenFilesIn(const std::string& directory,
                                                             const std::vector<std::string>& names);
// Returns the path of a new directory that only the owner can read. The caller removes it.
absl::StatusOr<std::string> CreateDirectoryInTmpdir();

// Files that lie one after the other in a scratch file.
struct ScratchFiles {
  // A BackupReader::Loader.
  absl::Status Load(const std::string& name, uint64_t max_bytes, const ByteSink& sink) const;

  LocalFile scratch;
  std::map<std::string, FileExtent> files = {};
};

// The pipe, socket or file that an archive goes through. It does not own the descriptor. Errors are kInternal, or
// kCancelled once `interrupted` is set.
class ArchiveStream {
 public:
  // A call fails if no byte moves for `max_stall`.
  ArchiveStream(int fd, absl::Duration max_stall, const std::atomic<bool>& interrupted)
      : fd_(fd), max_stall_(max_stall), interrupted_(interrupted) {}

  // The caller must ignore SIGPIPE.
  absl::Status Write(std::string_view bytes) const;
  // Does nothing for a pipe.
  absl::Status Sync() const;
  // Fills the buffer, except at the end of the stream. Returns the number of bytes.
  absl::StatusOr<size_t> Read(std::span<char> buffer) const;

 private:
  absl::Status AwaitReady(int16_t event, const char* stalled) const;

  const int fd_;
  const absl::Duration max_stall_;
  const std::atomic<bool>& interrupted_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_IO_H_
