// The disk of a node, as a program opens it: both stores in one directory, and the thread that writes the logs.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_NODE_DISK_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_NODE_DISK_H_

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/directory/file_guard.h"
#include "kvstore/storage/disk.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"

namespace troupe {

class SpaceReclaimer;

// Runs pieces of work in their order. Run may be called on any thread.
class WorkThread {
 public:
  // `name` is the thread's: a literal of at most 15 bytes.
  explicit WorkThread(const char* name);
  // Runs what is left, and what that adds.
  ~WorkThread();

  void Run(absl::AnyInvocable<void()> work);

 private:
  void Work();

  Mutex mutex_;
  CondVar changed_;
  std::deque<absl::AnyInvocable<void()>> queue_ TROUPE_GUARDED_BY(mutex_);
  bool ending_ TROUPE_GUARDED_BY(mutex_) = false;
  std::thread thread_;  // the last member, since it uses the others
};

class NodeDisk {
 public:
  // `executor` and `exit` are those of LogWriter. The errors are those of OpenStores. The files are guarded, so
  // `options.env` is not used.
  static absl::StatusOr<std::unique_ptr<NodeDisk>> Open(const StoresOptions& options, Executor& executor,
                                                        LogWriter::Exit exit);

  // The copies must have ended. Finishes what the writer was given, and flushes the states.
  ~NodeDisk();

  // Measures the volumes for the SpaceAccount, and returns the least room on any. May block; one thread at a time.
  DiskRoom Measure(const DiskReserve& reserve);
  // Also drives compaction on a nearly full disk (space_reclaimer.h), so it is to be called about once a second.
  DiskRoom Look(const DiskReserve& reserve);
  // As FileGuard::Repair, but it also replaces a truncated write-ahead log. Look must not be called during it, nor
  // after it has failed: a flush or compaction that fails would end the process.
  absl::Status RepairFiles(FileGuard::OnDamage on_damage);
  // As of the last Look. It never waits for the disk.
  DiskReport last_report() const;

  const std::shared_ptr<FileGuard>& guard() const { return guard_; }
  Disk disk() {
    return {.logs = *stores_.logs,
            .writer = *writer_,
            .states = *stores_.states,
            .exit = writer_->exit(),
            .space = space_,
            .holds = holds_,
            .reads = reads_};
  }

 private:
  NodeDisk(std::string directory, std::shared_ptr<FileGuard> guard, std::shared_ptr<ReadWatchdog> reads,
           std::unique_ptr<rocksdb::Env> env, Stores stores, Executor& executor, LogWriter::Exit exit);

  const std::string directory_;
  const std::shared_ptr<FileGuard> guard_;
  const std::shared_ptr<ReadWatchdog> reads_;
  const std::unique_ptr<rocksdb::Env> env_;
  const Stores stores_;
  std::vector<DiskRoom> rooms_;  // by volume
  const std::shared_ptr<SpaceAccount> space_ = std::make_shared<SpaceAccount>();
  const std::shared_ptr<StateHolds> holds_ = std::make_shared<StateHolds>();
  mutable Mutex mutex_;
  DiskReport report_ TROUPE_GUARDED_BY(mutex_);
  std::unique_ptr<WorkThread> thread_;
  std::unique_ptr<LogWriter> writer_;
  const std::unique_ptr<SpaceReclaimer> reclaimer_;
  std::atomic<bool> reclaiming_ = false;
  WorkThread reclaim_thread_{"reclaimer"};  // the last member, since its work uses the others
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_NODE_DISK_H_
