#include "apps/certs/output_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "support/file.h"
#include "support/pem.h"

namespace troupe::certs {
namespace {

// One name suffices under the lock, and the next run removes what a killed one has left.
constexpr char kTemporaryFile[] = ".troupe-certs.tmp";

absl::Status SystemError(int error, const char* action, const std::string& path) {
  return absl::FailedPreconditionError(
      absl::StrCat("cannot ", action, " ", path, ": ", std::generic_category().message(error)));
}

}  // namespace

OutputDirectory::~OutputDirectory() {
  if (fd_ >= 0) close(fd_);
}

absl::Status OutputDirectory::Open() {
  std::error_code error;
  std::filesystem::create_directories(path_, error);
  if (error) return SystemError(error.value(), "create the directory", path_);
  fd_ = open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd_ < 0) return SystemError(errno, "open the directory", path_);
  // Some network file systems cannot lock a directory, which is no reason to refuse them.
  if (flock(fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return absl::FailedPreconditionError(
        absl::StrCat("another troupe certs is writing to ", path_, "; try again when it has finished"));
  }
  unlinkat(fd_, kTemporaryFile, 0);
  return absl::OkStatus();
}

std::string OutputDirectory::PathOf(const std::string& file) const { return std::filesystem::path(path_) / file; }

absl::StatusOr<std::optional<std::string>> OutputDirectory::Read(const std::string& file) const {
  struct stat info = {};
  // A dangling link counts as a file, so that it is not replaced.
  if (fstatat(fd_, file.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT) {
    return std::optional<std::string>();
  }
  absl::StatusOr<std::string> text = pem::ReadFile(PathOf(file));
  if (text.ok()) return std::optional(*std::move(text));
  return absl::FailedPreconditionError(absl::StrCat("cannot read ", PathOf(file), ": ", text.status().message()));
}

absl::Status OutputDirectory::Write(const std::string& file, const std::string& text, mode_t mode) const {
  const absl::Status written =
      file::Replace(PathOf(file), PathOf(kTemporaryFile), text, {.mode = mode, .exclusive = true});
  if (written.ok()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("cannot write ", PathOf(file), ": ", written.message()));
}

}  // namespace troupe::certs
