#include "apps/cli/backup/backup_io.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr uint64_t kReadPieceBytes = 256 << 10;
constexpr int kInterruptCheckMs = 100;
constexpr char kTemporaryName[] = "/troupe-backup.XXXXXX";
constexpr char kTmpdirRemedy[] = "; set TMPDIR to a writable directory with enough space";

std::string Tmpdir() {
  const char* const variable = std::getenv("TMPDIR");
  return variable == nullptr || *variable == '\0' ? "/tmp" : variable;
}

absl::Status StreamError(const char* doing, int error) {
  const std::string cause = error == EPIPE ? "the program that reads it has closed the pipe; see that program's error"
                                           : std::generic_category().message(error);
  return absl::InternalError(absl::StrCat("cannot ", doing, " the archive: ", cause));
}

}  // namespace

absl::StatusOr<LocalFile> LocalFile::Open(const std::string& path, int flags) {
  LocalFile opened(path, "");
  // Without O_NONBLOCK, opening a FIFO waits for its other end.
  opened.descriptor_ = file::Descriptor(open(path.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600));
  struct stat info = {};
  if (opened.descriptor_.get() < 0 || fstat(opened.descriptor_.get(), &info) != 0) {
    return opened.Error((flags & O_CREAT) != 0 ? "write" : "read", errno);
  }
  opened.size_ = static_cast<uint64_t>(info.st_size);
  return opened;
}

absl::StatusOr<LocalFile> LocalFile::CreateInTmpdir() {
  LocalFile created("a temporary file in " + Tmpdir(), kTmpdirRemedy);
  std::string path = Tmpdir() + kTemporaryName;
  created.descriptor_ = file::Descriptor(mkostemp(path.data(), O_CLOEXEC));
  if (created.descriptor_.get() < 0 || unlink(path.c_str()) != 0) return created.Error("create", errno);
  return created;
}

absl::Status LocalFile::Append(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = pwrite(descriptor_.get(), bytes.data(), bytes.size(), static_cast<off_t>(size_));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return Error("write", errno);
    bytes.remove_prefix(static_cast<size_t>(count));
    size_ += static_cast<uint64_t>(count);
  }
  return absl::OkStatus();
}

absl::Status LocalFile::Read(FileExtent extent, const ByteSink& sink) const {
  std::string piece(std::min(extent.bytes, kReadPieceBytes), '\0');
  while (extent.bytes > 0) {
    const size_t wanted = std::min<uint64_t>(extent.bytes, piece.size());
    const ssize_t count = pread(descriptor_.get(), piece.data(), wanted, static_cast<off_t>(extent.offset));
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return Error("read", count == 0 ? EIO : errno);
    const auto bytes = static_cast<size_t>(count);
    if (absl::Status taken = sink({piece.data(), bytes}); !taken.ok()) return taken;
    extent = {extent.offset + bytes, extent.bytes - bytes};
  }
  return absl::OkStatus();
}

absl::Status LocalFile::Error(const char* doing, int error) const {
  return absl::InternalError(
      absl::StrCat("cannot ", doing, " ", name_, ": ", std::generic_category().message(error), remedy_));
}

absl::StatusOr<std::map<std::string, LocalFile>> OpenFilesIn(const std::string& directory,
                                                             const std::vector<std::string>& names) {
  std::map<std::string, LocalFile> files;
  for (const std::string& name : names) {
    const std::string path = std::filesystem::path(directory) / name;
    std::error_code error;
    const std::filesystem::file_type type = std::filesystem::status(path, error).type();
    if (type == std::filesystem::file_type::not_found) continue;
    if (!error && type != std::filesystem::file_type::regular)
      return absl::InternalError(absl::StrCat("cannot read ", path, ": not a regular file"));
    absl::StatusOr<LocalFile> file = LocalFile::Open(path, O_RDONLY);
    if (!file.ok()) return file.status();
    files.emplace(name, *std::move(file));
  }
  return files;
}

absl::StatusOr<std::string> CreateDirectoryInTmpdir() {
  std::string path = Tmpdir() + kTemporaryName;
  if (mkdtemp(path.data()) != nullptr) return path;
  return absl::InternalError(absl::StrCat("cannot create a temporary directory in ", Tmpdir(), ": ",
                                          std::generic_category().message(errno), kTmpdirRemedy));
}

absl::Status ScratchFiles::Load(const std::string& name, uint64_t max_bytes, const ByteSink& sink) const {
  const auto found = files.find(name);
  if (found == files.end()) return absl::NotFoundError(name);
  if (found->second.bytes > max_bytes) return absl::OutOfRangeError(name);
  return scratch.Read(found->second, sink);
}

absl::Status ArchiveStream::Write(std::string_view bytes) const {
  while (!bytes.empty()) {
    if (absl::Status ready = AwaitReady(POLLOUT, "nothing has read the archive"); !ready.ok()) return ready;
    // A pipe that is ready takes this much without blocking.
    const ssize_t count = write(fd_, bytes.data(), std::min<size_t>(bytes.size(), PIPE_BUF));
    if (count < 0 && errno != EINTR && errno != EAGAIN) return StreamError("write", errno);
    if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
  }
  return absl::OkStatus();
}

absl::Status ArchiveStream::Sync() const {
  return fsync(fd_) == 0 || errno == EINVAL || errno == EROFS ? absl::OkStatus() : StreamError("write", errno);
}

absl::StatusOr<size_t> ArchiveStream::Read(std::span<char> buffer) const {
  size_t filled = 0;
  while (filled < buffer.size()) {
    if (absl::Status ready = AwaitReady(POLLIN, "no part of the archive has arrived"); !ready.ok()) return ready;
    const ssize_t count = read(fd_, buffer.data() + filled, buffer.size() - filled);
    if (count == 0) break;
    if (count < 0 && errno != EINTR && errno != EAGAIN) return StreamError("read", errno);
    if (count > 0) filled += static_cast<size_t>(count);
  }
  return filled;
}

absl::Status ArchiveStream::AwaitReady(int16_t event, const char* stalled) const {
  const absl::Time deadline = absl::Now() + max_stall_;
  pollfd stream = {.fd = fd_, .events = event, .revents = 0};
  while (!interrupted_) {
    if (poll(&stream, 1, kInterruptCheckMs) > 0) return absl::OkStatus();
    if (absl::Now() < deadline) continue;
    return absl::InternalError(absl::StrCat(stalled, " for ", DurationText(max_stall_),
                                            "; check the other end of the pipe, or give a longer --timeout"));
  }
  return absl::CancelledError("interrupted");
}

}  // namespace troupe
