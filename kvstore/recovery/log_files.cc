#include "kvstore/recovery/log_files.h"

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"
#include "kvstore/storage/rocksdb/rocksdb_log_mark.h"
#include "kvstore/storage/rocksdb/rocksdb_log_store.h"
#include "kvstore/storage/rocksdb/rocksdb_private_files.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe::recovery {
namespace {

constexpr size_t kMaxMarkBytes = 2 << 20;

absl::StatusOr<std::unique_ptr<LogStore>> OpenLogs(const std::string& path, const std::string& owner, OpenMode mode) {
  if (absl::Status intact = RocksDbLogStore::CheckManifest(path, /*env=*/nullptr); !intact.ok()) return intact;
  return RocksDbLogStore::Open(path, /*env=*/nullptr, owner, mode);
}

absl::StatusOr<std::unique_ptr<LogStore>> OpenOwnLogs(const std::string& path, const std::string& owner) {
  auto logs = OpenLogs(path, owner, OpenMode::kReadOnly);
  if (HasOtherOwner(logs.status())) {
    return absl::FailedPreconditionError(
        absl::StrCat(logs.status().message(), "\n  put this node's log there, or an empty directory if it is lost"));
  }
  if (!absl::IsFailedPrecondition(logs.status())) return logs;
  // A read-only store cannot be given an owner. If only that has failed, the log has lost its very first write.
  logs = OpenLogs(path, /*owner=*/"", OpenMode::kReadOnly);
  return logs.ok() ? absl::DataLossError(absl::StrCat("the log in ", path, " is empty")) : logs.status();
}

absl::Status Rename(const std::string& from, const std::string& to) {
  return std::rename(from.c_str(), to.c_str()) == 0 ? absl::OkStatus() : data_dir_io::ErrnoError(errno, "move " + from);
}

// A store has no directories, but its volume may have lost+found, and what was set aside.
absl::Status MoveStoreFiles(const std::filesystem::path& from, const std::filesystem::path& to) {
  std::vector<std::string> names;
  std::error_code error, ignored;
  auto entry = std::filesystem::directory_iterator(from, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (!entry->is_directory(ignored) && !data_dir_io::IsVolumeMetadata(name)) names.push_back(name);
  }
  if (error) return data_dir_io::ErrnoError(error.value(), "read " + from.string());
  for (const std::string& name : names) {
    if (absl::Status moved = Rename(from / name, to / name); !moved.ok()) return moved;
  }
  const absl::Status synced = data_dir_io::SyncDirectory(to);
  return synced.ok() ? data_dir_io::SyncDirectory(from) : synced;
}

absl::Status CopyMarkOnce(const std::string& from, const std::string& to) {
  if (!data_dir_io::Exists(from) || data_dir_io::Exists(to)) return absl::OkStatus();
  const absl::StatusOr<std::string> bytes = file::Read(from, kMaxMarkBytes);
  if (!bytes.ok()) return data_dir_io::FileError(bytes.status(), "read " + from);
  return data_dir_io::WriteFileAtomically(to, *bytes);
}

// Lets the mark accept an empty log. It keeps its clocks, by which TTLs run.
absl::Status ResetRound(const std::string& path) {
  const absl::StatusOr<std::unique_ptr<LogMark>> mark = LogMark::Open(path, PrivateFilesEnv());
  if (!mark.ok()) return mark.status();
  // The mark has two places, which are written in turns.
  absl::Status status = (*mark)->SetRound(0);
  if (status.ok()) status = (*mark)->SetRound(0);
  if (!status.ok()) return status;
  // LogMark::Sync takes round 0 for durable.
  std::unique_ptr<rocksdb::RandomRWFile> file;
  const rocksdb::Status opened = PrivateFilesEnv().NewRandomRWFile(path, &file, rocksdb::EnvOptions());
  return ToStatus(opened.ok() ? file->Sync() : opened, "sync", path);
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogStore>> OpenLogsToRead(const DataDir& directory) {
  const std::string path = directory.path() + "/log", mark = path + ".mark";
  const bool had_mark = data_dir_io::Exists(mark);
  auto logs = OpenOwnLogs(path, directory.node_id());
  if (!had_mark) (void)std::remove(mark.c_str());  // opening has made an empty one
  return logs;
}

absl::StatusOr<std::unique_ptr<LogStore>> OpenLogsToWrite(const DataDir& directory) {
  const std::string path = directory.path() + "/log";
  if (absl::Status removed = RemoveNote(PrivateFilesEnv(), path); !removed.ok()) return removed;
  return OpenLogs(path, directory.node_id(), OpenMode::kCompactionPaused);
}

absl::Status SetLogsAside(const DataDir& directory, const std::string& aside) {
  const std::string path = directory.path() + "/log", mark = path + ".mark", unfinished = aside + ".tmp";
  if (data_dir_io::Exists(aside)) return absl::OkStatus();
  absl::Status status = data_dir_io::MakeDirectories(unfinished);
  if (status.ok()) status = MoveStoreFiles(path, unfinished);
  if (status.ok()) status = CopyMarkOnce(mark, unfinished + "/log.mark");
  if (status.ok()) status = ResetRound(mark);
  if (status.ok()) status = Rename(unfinished, aside);
  return status.ok() ? data_dir_io::SyncDirectory(path) : status;
}

}  // namespace troupe::recovery
