#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"

#include <fcntl.h>
#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rocksdb/rocksdb_private_files.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

IOStatus ToIoStatus(const absl::Status& status, const std::string& path) {
  if (status.ok()) return IOStatus::OK();
  const std::string cause(status.message());
  if (absl::IsNotFound(status)) return IOStatus::PathNotFound(path, cause);
  if (absl::IsDataLoss(status)) return IOStatus::Corruption(path, cause);
  if (status != file::ErrnoStatus(ENOSPC)) return IOStatus::IOError(path, cause);
  IOStatus full = IOStatus::NoSpace(path, cause);
  full.SetRetryable(true);  // RocksDB then resumes by itself
  return full;
}

// A held file, with RocksDB's types.
struct FileHandle {
  IOStatus StatusOfCall(int result) const {
    return result == 0 ? IOStatus::OK() : ToIoStatus(file::ErrnoStatus(errno), path);
  }
  IOStatus Read(uint64_t offset, size_t length, Slice* result, char* scratch) const {
    const absl::StatusOr<size_t> count = file->Read(offset, {scratch, length});
    *result = Slice(scratch, count.value_or(0));
    return ToIoStatus(count.status(), path);
  }
  IOStatus Write(uint64_t offset, const Slice& bytes) const {
    return ToIoStatus(file->Write(offset, View(bytes)), path);
  }
  IOStatus Sync() const { return StatusOfCall(fdatasync(file->descriptor())); }

  std::string path;
  std::shared_ptr<HeldFile> file;
};

class GuardedWritableFile final : public rocksdb::FSWritableFile {
 public:
  GuardedWritableFile(FileHandle handle, const FileOptions& options)
      : FSWritableFile(options), handle_(std::move(handle)), may_preallocate_(options.allow_fallocate) {}
  ~GuardedWritableFile() override { handle_.file->Seal(); }

  using FSWritableFile::Append;
  IOStatus Append(const Slice& bytes, const IOOptions&, IODebugContext*) override {
    return handle_.Write(handle_.file->size(), bytes);
  }
  uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return handle_.file->size(); }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return handle_.Sync(); }
  bool IsSyncThreadSafe() const override { return true; }
  // Only a hint. The next Sync reports a failed write.
  IOStatus RangeSync(uint64_t offset, uint64_t length, const IOOptions&, IODebugContext*) override {
    sync_file_range(descriptor(), static_cast<off_t>(offset), static_cast<off_t>(length), SYNC_FILE_RANGE_WRITE);
    return IOStatus::OK();
  }
  IOStatus Allocate(uint64_t offset, uint64_t length, const IOOptions&, IODebugContext*) override {
    if (!may_preallocate_) return IOStatus::OK();
    return handle_.StatusOfCall(
        fallocate(descriptor(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset), static_cast<off_t>(length)));
  }
  IOStatus Close(const IOOptions&, IODebugContext*) override {
    handle_.file->Seal();
    return IOStatus::OK();
  }

 private:
  int descriptor() const { return handle_.file->descriptor(); }

  const FileHandle handle_;
  const bool may_preallocate_;
};

class GuardedRandomRWFile final : public rocksdb::FSRandomRWFile {
 public:
  explicit GuardedRandomRWFile(FileHandle handle) : handle_(std::move(handle)) {}

  IOStatus Write(uint64_t offset, const Slice& bytes, const IOOptions&, IODebugContext*) override {
    return handle_.Write(offset, bytes);
  }
  IOStatus Read(uint64_t offset, size_t length, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    return handle_.Read(offset, length, result, scratch);
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return handle_.Sync(); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }

 private:
  const FileHandle handle_;
};

// Reads a table that is not at its path.
class DisplacedTable final : public rocksdb::FSRandomAccessFile {
 public:
  explicit DisplacedTable(FileHandle handle) : handle_(std::move(handle)) {}

  IOStatus Read(uint64_t offset, size_t length, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    return handle_.Read(offset, length, result, scratch);
  }

 private:
  const FileHandle handle_;
};

// Shows the reads of a table to a watchdog.
class WatchedTable final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  WatchedTable(std::unique_ptr<rocksdb::FSRandomAccessFile> table, ReadWatchdog& watchdog)
      : FSRandomAccessFileOwnerWrapper(std::move(table)), watchdog_(watchdog) {}

  IOStatus Read(uint64_t offset, size_t length, const IOOptions& options, Slice* result, char* scratch,
                IODebugContext* debug) const override {
    const auto read = Watch();
    return target()->Read(offset, length, options, result, scratch, debug);
  }
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count, const IOOptions& options,
                     IODebugContext* debug) override {
    const auto read = Watch();
    return target()->MultiRead(requests, count, options, debug);
  }

 private:
  std::optional<ReadWatchdog::Read> Watch() const {
    // On a busy machine, a thread with a low priority can wait for seconds in the middle of a read.
    static thread_local const bool has_low_priority =
        getpriority(PRIO_PROCESS, /*the calling thread*/ 0) > getpriority(PRIO_PROCESS, getpid());
    if (has_low_priority) return std::nullopt;
    return std::optional<ReadWatchdog::Read>(std::in_place, watchdog_);
  }

  ReadWatchdog& watchdog_;
};

class GuardedDirectory final : public rocksdb::FSDirectory {
 public:
  GuardedDirectory(HeldDirectories& directories, std::string path)
      : directories_(directories), path_(std::move(path)) {}

  IOStatus Fsync(const IOOptions&, IODebugContext*) override { return ToIoStatus(directories_.Sync(path_), path_); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }

 private:
  HeldDirectories& directories_;
  const std::string path_;
};

bool IsTruncatedTable(const std::string& path, HeldFile& file) {
  return path.ends_with(".sst") && file.IsTruncated(path);
}

// What truncated tables have done to the stores. Thread-safe.
class Truncations {
 public:
  void OnDiscarded(const std::string& path) {
    const MutexLock lock(mutex_);
    unreported_ = path;
    any_discarded_ = true;
  }
  std::optional<std::string> TakeUnreported() {
    const MutexLock lock(mutex_);
    return std::exchange(unreported_, std::nullopt);
  }
  // Returns false if no truncation can explain it. A flush deletes its table before it reports the failure.
  bool AddFailedFlush(const std::string& directory) {
    const MutexLock lock(mutex_);
    if (any_discarded_) failed_flushes_.insert(directory);
    return any_discarded_;
  }
  bool HasFailedFlush(const std::string& directory) const {
    const MutexLock lock(mutex_);
    return failed_flushes_.contains(directory);
  }

 private:
  mutable Mutex mutex_;
  std::optional<std::string> unreported_ TROUPE_GUARDED_BY(mutex_);
  bool any_discarded_ TROUPE_GUARDED_BY(mutex_) = false;
  std::set<std::string> failed_flushes_ TROUPE_GUARDED_BY(mutex_);  // ever: resuming a sound store does nothing
};

class GuardedFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  GuardedFileSystem(std::shared_ptr<FileGuard> guard, std::shared_ptr<ReadWatchdog> reads)
      : FileSystemWrapper(PrivateFilesEnv().GetFileSystem()), guard_(std::move(guard)), reads_(std::move(reads)) {}

  // Null for another kind of Env.
  static GuardedFileSystem* Of(rocksdb::Env& env) {
    return dynamic_cast<GuardedFileSystem*>(env.GetFileSystem().get());
  }

  const char* Name() const override { return "GuardedFileSystem"; }
  Truncations& truncations() { return truncations_; }
  bool HasTruncatedTable(const std::string& directory) const {
    return std::ranges::any_of(guard_->List(), [&](const auto& each) {
      const auto& [path, file] = each;
      return guard_->Find(directory + path.substr(path.rfind('/'))) == file && IsTruncatedTable(path, *file);
    });
  }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* result, IODebugContext*) override {
    const auto file = guard_->Open(path, HeldFile::Access::kAppend);
    if (file.ok()) *result = std::make_unique<GuardedWritableFile>(FileHandle{path, *file}, options);
    return ToIoStatus(file.status(), path);
  }
  IOStatus NewRandomRWFile(const std::string& path, const FileOptions&,
                           std::unique_ptr<rocksdb::FSRandomRWFile>* result, IODebugContext*) override {
    const auto file = guard_->Open(path, HeldFile::Access::kUpdate);
    if (file.ok()) *result = std::make_unique<GuardedRandomRWFile>(FileHandle{path, *file});
    return ToIoStatus(file.status(), path);
  }
  // RocksDB reopens a file only to sync it, or to free preallocated space.
  IOStatus ReopenWritableFile(const std::string& path, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* result, IODebugContext* debug) override {
    return target()->ReopenWritableFile(guard_->Resolve(path), options, result, debug);
  }
  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result, IODebugContext* debug) override {
    const std::shared_ptr<HeldFile> file = guard_->Find(path);
    if (file == nullptr) return target()->NewRandomAccessFile(path, options, result, debug);
    if (file->FindDamage(path).has_value() || !target()->NewRandomAccessFile(path, options, result, debug).ok()) {
      *result = std::make_unique<DisplacedTable>(FileHandle{path, file});
    }
    *result = std::make_unique<WatchedTable>(std::move(*result), *reads_);
    return IOStatus::OK();
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions&, std::unique_ptr<rocksdb::FSDirectory>* result,
                        IODebugContext*) override {
    *result = std::make_unique<GuardedDirectory>(guard_->directories(), path);
    return IOStatus::OK();
  }
  IOStatus GetChildren(const std::string& path, const IOOptions& options, std::vector<std::string>* names,
                       IODebugContext* debug) override {
    return target()->GetChildren(guard_->directories().Resolve(path), options, names, debug);
  }
  IOStatus GetFileSize(const std::string& path, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    const std::shared_ptr<HeldFile> file = guard_->Find(path);
    if (file == nullptr) return target()->GetFileSize(path, options, size, debug);
    *size = file->size();
    return IOStatus::OK();
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions&, IODebugContext*) override {
    const std::shared_ptr<HeldFile> file = guard_->Find(path);
    if (file != nullptr && IsTruncatedTable(path, *file)) truncations_.OnDiscarded(path);
    return ToIoStatus(guard_->Delete(path), path);
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions&, IODebugContext*) override {
    return ToIoStatus(guard_->Rename(from, to), from);
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const IOOptions&, IODebugContext*) override {
    // RocksDB then copies the file, and meets any other error again.
    return guard_->Link(from, to).ok() ? IOStatus::OK() : IOStatus::NotSupported("link", from);
  }

 private:
  const std::shared_ptr<FileGuard> guard_;
  const std::shared_ptr<ReadWatchdog> reads_;
  Truncations truncations_;
};

class TruncationListener final : public rocksdb::EventListener {
 public:
  TruncationListener(GuardedFileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    using enum rocksdb::BackgroundErrorReason;
    if (!error->IsCorruption()) return;
    if (reason == kCompaction && files_.HasTruncatedTable(directory_)) *error = rocksdb::Status::OK();
    // Without an error, nothing would schedule the flush again. This is the worst one from which a store can resume.
    if ((reason == kFlush || reason == kFlushNoWAL) && files_.truncations().AddFailedFlush(directory_)) {
      *error = rocksdb::Status(rocksdb::Status::Incomplete("a new table was truncated"), rocksdb::Status::kHardError);
    }
  }

 private:
  GuardedFileSystem& files_;
  const std::string directory_;
};

}  // namespace

std::unique_ptr<rocksdb::Env> NewGuardedEnv(std::shared_ptr<FileGuard> guard, std::shared_ptr<ReadWatchdog> reads) {
  return rocksdb::NewCompositeEnv(std::make_shared<GuardedFileSystem>(std::move(guard), std::move(reads)));
}

// RocksDB reports what cannot be read, and creates a missing directory.
void GuardExistingTables(FileGuard& guard, const std::string& directory) {
  std::vector<std::string> names;
  std::ignore = PrivateFilesEnv().GetChildren(directory, &names);
  for (const std::string& name : names) {
    if (IsNumbered(name, ".sst"))
      guard.Open(absl::StrCat(directory, "/", name), HeldFile::Access::kSealed).IgnoreError();
  }
}

void RemoveUnfinishedRewrites(const std::string& directory) {
  std::vector<std::string> names;
  std::ignore = PrivateFilesEnv().GetChildren(directory, &names);
  for (const std::string& name : names) {
    if (name.ends_with(HeldFile::kRewriteSuffix)) unlink(absl::StrCat(directory, "/", name).c_str());
  }
}

void RetireDamagedWriteAheadLogs(FileGuard& guard, rocksdb::DB& db) {
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;  // otherwise it may wait for a compaction
  for (const auto& [path, file] : guard.List()) {
    const std::string name = path.substr(path.rfind('/') + 1);
    const bool own_log = IsNumbered(name, ".log") && guard.Find(absl::StrCat(db.GetName(), "/", name)) == file;
    if (!own_log || !file->FindDamage(path).has_value()) continue;
    if (!db.Flush(options).ok()) return;
    // RocksDB deletes it only a moment later.
    uint64_t oldest_needed = 0;
    std::ignore = db.GetIntProperty(rocksdb::DB::Properties::kMinLogNumberToKeep, &oldest_needed);
    if (std::stoull(name) < oldest_needed) file->Release(absl::OkStatus).IgnoreError();
  }
}

void SurviveTruncatedTables(const std::string& directory, rocksdb::Options& options) {
  GuardedFileSystem* const files = GuardedFileSystem::Of(*options.env);
  if (files == nullptr) return;
  // It comes first, so that the others do not take a truncation for damage.
  options.listeners.insert(options.listeners.begin(), std::make_shared<TruncationListener>(*files, directory));
}

void RepeatFailedFlush(rocksdb::DB& db) {
  GuardedFileSystem* const files = GuardedFileSystem::Of(*db.GetEnv());
  if (files != nullptr && files->truncations().HasFailedFlush(db.GetName())) std::ignore = db.Resume();
}

void ReportDiscardedTable(rocksdb::Env& env, FileGuard::OnDamage on_damage) {
  GuardedFileSystem* const files = GuardedFileSystem::Of(env);
  if (files == nullptr) return;
  if (const std::optional<std::string> path = files->truncations().TakeUnreported())
    on_damage(*path + " was truncated");
}

absl::Status AbortedIfTruncated(const absl::Status& status, rocksdb::DB& db) {
  if (!absl::IsDataLoss(status)) return status;
  const GuardedFileSystem* const files = GuardedFileSystem::Of(*db.GetEnv());
  return files != nullptr && files->HasTruncatedTable(db.GetName()) ? absl::AbortedError(status.message()) : status;
}

}  // namespace troupe
