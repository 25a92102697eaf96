#include "apps/cli/backup/backup_directory.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"

namespace troupe {
namespace {

// A leftover of this name is tolerated, so it also serves for scratch files.
constexpr char kNewManifest[] = "MANIFEST.tmp";

// OK if `cause` is.
absl::Status Failed(const char* doing, const std::string& path, const absl::Status& cause) {
  return cause.ok() ? cause : absl::InternalError(absl::StrCat("cannot ", doing, " ", path, ": ", cause.message()));
}

// Some file systems have no modes, and a backup on them is better than none.
void MakePrivate(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code ignored;
  fs::permissions(path, fs::perms::group_all | fs::perms::others_all, fs::perm_options::remove, ignored);
}

// A BackupReader::Loader.
absl::Status LoadFromDirectory(const std::string& path, uint64_t max_bytes, const ByteSink& sink) {
  std::error_code error;
  const std::filesystem::file_type type = std::filesystem::status(path, error).type();
  if (type == std::filesystem::file_type::not_found) return absl::NotFoundError(path);
  if (!error && type != std::filesystem::file_type::regular) {
    return Failed("read", path, absl::InvalidArgumentError("not a regular file"));
  }
  const absl::StatusOr<LocalFile> stored = LocalFile::Open(path, O_RDONLY);
  if (!stored.ok()) return stored.status();
  return stored->size() > max_bytes ? absl::OutOfRangeError(path) : stored->Read({0, stored->size()}, sink);
}

}  // namespace

absl::StatusOr<BackupReader> BackupDirectory::OpenToRead(const std::string& path) {
  if (std::error_code ignored; std::filesystem::is_regular_file(path, ignored)) {
    return absl::NotFoundError(
        absl::StrCat(path, " is a file, not a backup directory; pass an archive on standard input: - <", path));
  }
  absl::StatusOr<BackupReader> reader =
      BackupReader::Open(path + "/", [path](const std::string& name, uint64_t max_bytes, const ByteSink& sink) {
        return LoadFromDirectory(absl::StrCat(path, "/", name), max_bytes, sink);
      });
  if (!absl::IsNotFound(reader.status())) return reader;
  return absl::NotFoundError(absl::StrCat(path, " holds no finished backup; if one was interrupted, run it again"));
}

absl::StatusOr<std::unique_ptr<BackupDirectory>> BackupDirectory::OpenToWrite(const std::string& path,
                                                                              const std::string& cluster_id) {
  std::error_code error;
  if (std::filesystem::create_directories(path, error)) MakePrivate(path);
  if (error) return absl::NotFoundError(absl::StrCat("cannot use ", path, ": ", error.message()));
  std::unique_ptr<BackupDirectory> directory(new BackupDirectory(path));
  // A directory that is not ours is left as it is, without even a LOCK.
  const bool has_manifest = std::filesystem::exists(directory->PathOf(kBackupManifestName), error);
  absl::Status locked = has_manifest ? absl::OkStatus() : directory->CheckUnused();
  if (locked.ok()) locked = directory->Lock();
  if (!locked.ok()) return locked;
  const absl::StatusOr<BackupReader> last = OpenToRead(path);
  if (absl::IsNotFound(last.status())) return directory;
  if (!last.ok()) return last.status();
  if (last->manifest().cluster_id() != cluster_id) {
    return absl::FailedPreconditionError(absl::StrCat(path, " holds the backup of another cluster, made ",
                                                      last->manifest().made(), "; name a new directory"));
  }
  directory->previous_ = last->manifest();
  return directory;
}

absl::Status BackupDirectory::Lock() {
  // NFS tells other machines only of locks on files that are open for writing.
  lock_ = file::Descriptor(open(PathOf(kBackupLockName).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  if (lock_.get() < 0) return Failed("use", path_, file::ErrnoStatus(errno));
  if (flock(lock_.get(), LOCK_EX | LOCK_NB) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("another backup is being written into ", path_));
}

absl::Status BackupDirectory::CheckUnused() const {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(path_, error)) {
    const std::string name = entry.path().filename();
    if (ChecksumInFileName(name).has_value()) continue;
    if (name == kNewManifest || name == kBackupLockName || data_dir_io::IsVolumeMetadata(name)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(path_, " holds something else, such as ", name, "; name a new directory"));
  }
  return error ? absl::NotFoundError(absl::StrCat("cannot use ", path_, ": ", error.message())) : absl::OkStatus();
}

bool BackupDirectory::HasIntact(const BackupFile& entry) const {
  const absl::StatusOr<LocalFile> stored = LocalFile::Open(PathOf(entry.file()), O_RDONLY);
  if (!stored.ok() || stored->size() != entry.bytes()) return false;
  RunningChecksum checksum;
  const absl::Status read = stored->Read({0, entry.bytes()}, [&](std::string_view piece) {
    checksum.Add(piece);
    return absl::OkStatus();
  });
  return read.ok() && checksum.Text() == entry.checksum();
}

absl::Status BackupDirectory::Write(const BackupFile& entry, const ByteSource& contents) {
  // Rewriting an unchanged file would break the previous backup if this one is interrupted. It is synced all the same,
  // because an interrupted backup may have left it.
  const bool unchanged = HasIntact(entry);
  absl::StatusOr<LocalFile> stored =
      LocalFile::Open(PathOf(entry.file()), unchanged ? O_RDONLY : O_WRONLY | O_CREAT | O_TRUNC);
  if (!stored.ok()) return stored.status();
  if (unchanged) return stored->Sync();
  const absl::Status written = contents([&](std::string_view piece) { return stored->Append(piece); });
  return written.ok() ? stored->Sync() : written;
}

absl::StatusOr<LocalFile> BackupDirectory::CreateScratch() {
  const MutexLock lock(scratch_name_);
  return LocalFile::CreateScratch(PathOf(kNewManifest));
}

absl::Status BackupDirectory::Commit(const BackupManifest& manifest) {
  const absl::StatusOr<std::string> text = EncodeManifest(manifest);
  if (!text.ok()) return text.status();
  // The files must be durable before a manifest lists them.
  if (absl::Status synced = file::SyncDirectory(path_); !synced.ok()) return Failed("sync", path_, synced);
  const std::string path = PathOf(kBackupManifestName);
  const absl::Status written = file::Replace(path, PathOf(kNewManifest), *text);
  if (!written.ok()) return Failed("write", path, written);
  RemoveFilesNotIn(manifest);
  return absl::OkStatus();
}

void BackupDirectory::RemoveFilesNotIn(const BackupManifest& manifest) {
  const std::set<std::string> listed = ListedFileNames(manifest);
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(path_, error)) {
    const std::string name = entry.path().filename();
    if (ChecksumInFileName(name).has_value() && !listed.contains(name)) std::filesystem::remove(entry.path(), error);
  }
}

}  // namespace troupe
