#include "kvstore/directory/data_dir_io.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "absl/strings/str_cat.h"

namespace troupe::data_dir_io {

absl::Status FileError(const absl::Status& cause, const std::string& what) {
  if (cause.ok()) return cause;
  std::string text = absl::StrCat("cannot ", what, ": ", cause.message());
  if (absl::IsResourceExhausted(cause)) absl::StrAppend(&text, "\n  free some space on that disk");
  if (absl::IsPermissionDenied(cause)) {
    absl::StrAppend(&text, "\n  run troupe-node as the user that owns it, or give this node another --data-dir");
  }
  return absl::Status(cause.code(), text);
}

absl::Status SyncDirectory(const std::string& path) { return FileError(file::SyncDirectory(path), "sync " + path); }

absl::Status WriteFileAtomically(const std::string& path, std::string_view text) {
  return FileError(file::Replace(path, path + ".tmp", text), "write " + path);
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

bool IsLinkOrMountPoint(const std::string& path) {
  struct statx found;
  if (statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &found) != 0) return false;
  return S_ISLNK(found.stx_mode) || (found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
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
