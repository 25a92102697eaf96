// File system calls for the data directory, with errors that name the path and the remedy.
#ifndef TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_
#define TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_

#include <filesystem>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "support/file.h"

namespace troupe::data_dir_io {

// Returns "cannot <what>: <cause>", with what can be done about it; OK if `cause` is.
absl::Status FileError(const absl::Status& cause, const std::string& what);
inline absl::Status ErrnoError(int error, const std::string& what) { return FileError(file::ErrnoStatus(error), what); }

absl::Status SyncDirectory(const std::string& path);

// Writes a file so that after a crash at any moment `path` holds the old text or the new one, whole.
absl::Status WriteFileAtomically(const std::string& path, std::string_view text);

// Makes `path` and its parents that are missing, so that they survive a power failure.
absl::Status MakeDirectories(const std::filesystem::path& path);

bool Exists(const std::string& path);

// Such a directory may be on another volume, so its files cannot be renamed out of it.
bool IsLinkOrMountPoint(const std::string& path);

// Whether a file system, a storage server or a tool puts an entry of this name into a directory that is otherwise
// empty. Other hidden files do count as content: a home directory may have nothing else.
bool IsVolumeMetadata(const std::string& name);

}  // namespace troupe::data_dir_io

#endif  // TROUPE_KVSTORE_DIRECTORY_DATA_DIR_IO_H_
