#include "apps/cli/backup/repository/destination.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/utsname.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/repository/rclone_destination.h"
#include "apps/cli/commands/local_path.h"

namespace troupe {
namespace {

// Only the owner can read its files.
class DirectoryDestination final : public Destination {
 public:
  explicit DirectoryDestination(std::string path) : Destination(std::move(path)) {}

  std::string UniqueName() const override {
    utsname machine{};
    uname(&machine);
    std::error_code ignored;
    return absl::StrCat(machine.nodename, ":", std::filesystem::absolute(PathOf(""), ignored).string());
  }

  absl::StatusOr<Sizes> List() override {
    std::error_code error;
    if (std::filesystem::is_regular_file(name(), error)) {
      return absl::FailedPreconditionError(absl::StrCat(
          name(), " is a file, not a backup directory; to read an archive, use standard input: - <", name()));
    }
    Sizes sizes;
    for (std::filesystem::directory_iterator entry(name(), error), end; !error && entry != end;
         entry.increment(error)) {
      std::error_code no_size;
      const uint64_t bytes = entry->file_size(no_size);
      sizes[entry->path().filename()] = no_size ? 0 : bytes;
    }
    if (error && error != std::errc::no_such_file_or_directory) return Failed("list", name(), error.message());
    return sizes;
  }

  absl::StatusOr<Files> Get(const std::vector<std::string>& names) override { return OpenFilesIn(name(), names); }

  absl::Status Put(const std::string& file, std::string_view bytes) override {
    const std::string path = PathOf(file), unfinished = path + kUnfinishedSuffix;
    absl::Status written = file::Replace(path, unfinished, bytes);
    if (written.ok()) return written;
    unlink(unfinished.c_str());
    return Failed("write", path, written.message());
  }

  absl::Status Delete(const std::vector<std::string>& names) override {
    for (const std::string& file : names) {
      std::error_code error;
      std::filesystem::remove(PathOf(file), error);
      if (error) return Failed("delete", PathOf(file), error.message());
    }
    return absl::OkStatus();
  }

  absl::StatusOr<file::Descriptor> TryLock() override {
    namespace fs = std::filesystem;
    std::error_code error, ignored;
    // Some file systems have no modes, and a backup on them is better than none.
    if (fs::create_directories(name(), error)) {
      fs::permissions(name(), fs::perms::group_all | fs::perms::others_all, fs::perm_options::remove, ignored);
    }
    if (error) return Failed("use", name(), error.message());
    // NFS tells other machines only of locks on files that are open for writing.
    file::Descriptor lock(open(PathOf(kBackupLockName).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (lock.get() < 0) return Failed("use", name(), file::ErrnoStatus(errno).message());
    if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0) return absl::AbortedError("the directory is locked");
    return lock;
  }

 private:
  static absl::Status Failed(const char* doing, const std::string& path, absl::string_view cause) {
    return absl::InternalError(absl::StrCat("cannot ", doing, " ", path, ": ", cause));
  }
};

}  // namespace

std::string Destination::PathOf(const std::string& file) const {
  return absl::StrCat(name_, name_.ends_with('/') || name_.ends_with(':') ? "" : "/", file);
}

absl::Status CheckDestinationName(const std::string& name) {
  if (name.empty()) return absl::InvalidArgumentError("the name of the repository is empty");
  if (name.starts_with(kRclonePrefix)) {
    // REMOTE may begin with a colon. Settings follow it after a comma, and might bring a secret into each message.
    const size_t end = name.find_first_of(":,", sizeof(kRclonePrefix));
    if (end != std::string::npos && name[end] == ':') return absl::OkStatus();
    return absl::InvalidArgumentError(
        "write rclone:REMOTE:PATH, where `rclone listremotes` shows REMOTE; its settings belong in `rclone config`");
  }
  return CheckLocalPath(name, "write rclone:REMOTE:PATH to reach it through rclone");
}

std::shared_ptr<Destination> MakeDestination(const std::string& name, absl::Duration timeout,
                                             const std::atomic<bool>& interrupted) {
  if (name.starts_with(kRclonePrefix)) return std::make_shared<RcloneDestination>(name, timeout, interrupted);
  return std::make_shared<DirectoryDestination>(name);
}

}  // namespace troupe
