#include "support/file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace troupe::file {
namespace {

absl::Status TooLarge(size_t max_bytes) {
  constexpr size_t kMiB = 1 << 20;
  const bool round = max_bytes > 0 && max_bytes % kMiB == 0;
  return absl::OutOfRangeError(
      absl::StrCat("larger than ", round ? max_bytes / kMiB : max_bytes, round ? " MiB" : " bytes"));
}

}  // namespace

absl::Status ErrnoStatus(int error) {
  absl::StatusCode code = absl::ErrnoToStatusCode(error);
  if (error == EROFS) code = absl::StatusCode::kPermissionDenied;
  if (error == EDQUOT) code = absl::StatusCode::kResourceExhausted;
  if (code == absl::StatusCode::kInvalidArgument || code == absl::StatusCode::kOutOfRange) {
    code = absl::StatusCode::kFailedPrecondition;
  }
  return {code, std::generic_category().message(error)};
}

absl::StatusOr<std::string> Read(const std::string& path, size_t max_bytes) {
  // Without O_NONBLOCK, opening a FIFO waits for a writer.
  const Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  struct stat info = {};
  if (file.get() < 0 || fstat(file.get(), &info) != 0) return ErrnoStatus(errno);
  if (!S_ISREG(info.st_mode)) return absl::InvalidArgumentError("not a regular file");
  if (static_cast<size_t>(info.st_size) > max_bytes) return TooLarge(max_bytes);
  std::string bytes;
  bytes.reserve(static_cast<size_t>(info.st_size));
  std::array<char, 16 << 10> buffer;
  while (bytes.size() <= max_bytes) {
    const ssize_t count = read(file.get(), buffer.data(), buffer.size());
    if (count == 0) return bytes;
    if (count < 0 && errno != EINTR) return ErrnoStatus(errno);
    if (count > 0) bytes.append(buffer.data(), static_cast<size_t>(count));
  }
  return TooLarge(max_bytes);
}

absl::Status Write(const std::string& path, std::string_view bytes, const WriteOptions& options) {
  const int flags = O_WRONLY | O_CREAT | O_CLOEXEC | (options.exclusive ? O_EXCL : O_TRUNC);
  const Descriptor file(open(path.c_str(), flags, options.mode));
  if (file.get() < 0) return ErrnoStatus(errno);
  while (!bytes.empty()) {
    const ssize_t count = write(file.get(), bytes.data(), bytes.size());
    if (count < 0 && errno != EINTR) return ErrnoStatus(errno);
    if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
  }
  return fsync(file.get()) == 0 ? absl::OkStatus() : ErrnoStatus(errno);
}

absl::Status Replace(const std::string& path, const std::string& temporary, std::string_view bytes,
                     const WriteOptions& options) {
  absl::Status status = Write(temporary, bytes, options);
  if (status.ok() && rename(temporary.c_str(), path.c_str()) != 0) status = ErrnoStatus(errno);
  if (status.ok()) return SyncDirectory(std::filesystem::path(path).replace_filename("."));
  if (!absl::IsAlreadyExists(status)) unlink(temporary.c_str());
  return status;
}

absl::Status SyncDirectory(const std::string& path) {
  const Descriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return directory.get() >= 0 && fsync(directory.get()) == 0 ? absl::OkStatus() : ErrnoStatus(errno);
}

}  // namespace troupe::file
