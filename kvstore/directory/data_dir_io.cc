#include "kvstore/directory/data_dir_io.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace troupe::data_dir_io {

absl::Status ErrnoError(int error, const std::string& what) {
  absl::StatusCode code = error == EROFS    ? absl::StatusCode::kPermissionDenied
                          : error == EDQUOT ? absl::StatusCode::kResourceExhausted
                                            : absl::ErrnoToStatusCode(error);
  std::string text = absl::StrCat("cannot ", what, ": ", std::generic_category().message(error));
  if (code == absl::StatusCode::kResourceExhausted) absl::StrAppend(&text, "\n  free some space on that disk");
  if (code == absl::StatusCode::kPermissionDenied) {
    absl::StrAppend(&text, "\n  run troupe-node as the user that owns it, or give this node another --data-dir");
  }
  return absl::Status(code, text);
}

absl::Status SyncDirectory(const std::string& path) {
  FileDescriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0) return ErrnoError(errno, absl::StrCat("open ", path));
  if (fsync(directory.get()) != 0) return ErrnoError(errno, absl::StrCat("sync ", path));
  return absl::OkStatus();
}

absl::Status WriteFileAtomically(const std::string& directory, const std::string& path, std::string_view text) {
  const std::string temporary = path + ".tmp";
  auto fail = [&](int error) {
    unlink(temporary.c_str());
    return ErrnoError(error, absl::StrCat("write ", path));
  };
  {
    FileDescriptor file(open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (file.get() < 0) return ErrnoError(errno, absl::StrCat("write ", path));
    while (!text.empty()) {
      ssize_t written = write(file.get(), text.data(), text.size());
      if (written < 0 && errno == EINTR) continue;
      if (written < 0) return fail(errno);
      text.remove_prefix(static_cast<size_t>(written));
    }
    if (fsync(file.get()) != 0) return fail(errno);
  }
  if (rename(temporary.c_str(), path.c_str()) != 0) return fail(errno);
  return SyncDirectory(directory);
}

absl::Status MakeDirectories(const std::filesystem::path& path) {
  struct stat found;
  if (stat(path.c_str(), &found) == 0) {
    if (S_ISDIR(found.st_mode)) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(path.string(), " is not a directory"));
  }
  if (errno != ENOENT) return ErrnoError(errno, absl::StrCat("look at ", path.string()));
  const std::filesystem::path parent = path.has_parent_path() ? path.parent_path() : std::filesystem::path(".");
  if (absl::Status status = MakeDirectories(parent); !status.ok()) return status;
  if (mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return ErrnoError(errno, absl::StrCat("make ", path.string()));
  return SyncDirectory(parent);
}

bool Exists(const std::string& path) {
  struct stat found;
  return stat(path.c_str(), &found) == 0;
}

bool IsVolumeMetadata(const std::string& name) {
  static constexpr const char* kPatterns[] = {"lost+found",
                                              "aquota.user",
                                              "aquota.group",
                                              ".snapshot",
                                              ".snapshots",
                                              ".snap",
                                              ".zfs",
                                              ".nfs*",
                                              ".Trash*",
                                              ".trashcan",
                                              ".DS_Store",
                                              ".fseventsd",
                                              ".Spotlight-V100",
                                              "System Volume Information",
                                              "$RECYCLE.BIN",
                                              "@eaDir",
                                              "#recycle",
                                              ".keep",
                                              ".gitkeep"};
  return std::any_of(std::begin(kPatterns), std::end(kPatterns),
                     [&name](const char* pattern) { return fnmatch(pattern, name.c_str(), 0) == 0; });
}

}  // namespace troupe::data_dir_io
