#include "kvstore/migration/staging_directory.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"

namespace troupe {
namespace {

using data_dir_io::ErrnoError;
using data_dir_io::Exists;
using data_dir_io::IsLinkOrMountPoint;
using data_dir_io::MakeDirectories;
using data_dir_io::SyncDirectory;

absl::Status CheckAbsent(const std::string& path) {
  if (!Exists(path)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(path, " is in the way of the migration; move it elsewhere"));
}

}  // namespace

bool StagingDirectory::exists() const { return Exists(path_); }

absl::Status StagingDirectory::Create() const {
  if (IsLinkOrMountPoint(data_dir_ + "/state")) {
    return absl::FailedPreconditionError(absl::StrCat(
        data_dir_, "/state is a symbolic link or a mount point; it must be a plain directory during the migration"));
  }
  for (const char* name : {"/log", "/log.mark"}) {
    if (absl::Status absent = CheckAbsent(data_dir_ + name); !absent.ok()) return absent;
  }
  return MakeDirectories(path_);
}

absl::Status StagingDirectory::Discard() const {
  if (absl::Status absent = CheckAbsent(retired_path()); !absent.ok()) return absent;
  return Remove();
}

absl::Status StagingDirectory::Install() const {
  if (Exists(path_ + "/state") && !Exists(retired_path())) {
    // A state with a log beside it is not the old store.
    if (Exists(data_dir_ + "/log")) {
      return absl::FailedPreconditionError(absl::StrCat(
          data_dir_, " and ", path_, " both hold a store\n  to run on the first, move the second elsewhere"));
    }
    if (absl::Status moved = Move(data_dir_ + "/state", retired_path()); !moved.ok()) return moved;
  }
  // The log comes last: release 0.2, which cannot complete a migration, refuses a directory without one.
  for (const char* name : {"/state", "/log.mark", "/log"}) {
    if (!Exists(path_ + name)) continue;
    if (absl::Status moved = Move(path_ + name, data_dir_ + name); !moved.ok()) return moved;
  }
  return absl::OkStatus();
}

absl::Status StagingDirectory::Remove() const {
  std::error_code error;
  std::filesystem::remove_all(path_, error);
  return error ? ErrnoError(error.value(), absl::StrCat("remove ", path_)) : SyncDirectory(data_dir_);
}

absl::Status StagingDirectory::Move(const std::string& from, const std::string& to) const {
  if (std::rename(from.c_str(), to.c_str()) != 0) return ErrnoError(errno, absl::StrCat("move ", from, " to ", to));
  if (absl::Status synced = SyncDirectory(path_); !synced.ok()) return synced;
  return SyncDirectory(data_dir_);
}

}  // namespace troupe
