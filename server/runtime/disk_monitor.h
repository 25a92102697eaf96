// Checks a node's files and volumes, and keeps its warnings and problems about them up to date. StoreHealth reports a
// disk that is already full, or slow.
#ifndef TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kvstore/directory/directory_removal.h"
#include "kvstore/storage/rocksdb/node_disk.h"
#include "server/node/node.h"
#include "server/runtime/stop_progress.h"

namespace troupe {

class DiskMonitor {
 public:
  // A directory that is removed as a whole after the stop signal stays removed. `stop_progress` tells of that signal,
  // and is called on any thread. `removal_patience` is that of DirectoryRemoval.
  DiskMonitor(NodeDisk& disk, const DiskReserve& reserve, std::function<StopProgress()> stop_progress,
              Duration removal_patience);
  ~DiskMonitor();

  // Files are checked from now on. May be called on any thread.
  void ReportTo(TroupeNode& node) { node_ = &node; }
  // Lets the operator delete the directory, as after a decommission. May be called on any thread.
  void StopRepairing() { repairing_ = false; }

  // To be called about once a second, by one thread at a time. Blocks while it rewrites files.
  DiskRoom Check();
  // Only measures the free space. For the thread that calls Check.
  DiskRoom Measure() { return disk_.Measure(reserve_); }
  // Notes which files exist, so that a removal of all of them can be recognized.
  void BeginStop();
  // For a node that is stopping, after the last Check. kDataLoss says what its next start will miss.
  absl::Status CheckAtStop();
  // To be called after the disk was closed. Returns whether the directory was removed during the stop.
  bool FinishStop();
  // For a process that is about to end because a store has failed. Whatever broke that store may have changed other
  // files since the last Check. Returns true if the directory was removed instead. May be called on any thread.
  bool RepairBeforeExit();

 private:
  absl::Status CheckFiles(TroupeNode& node);
  // As NodeDisk::RepairFiles, but it sets `removed_` instead of undoing a removal.
  absl::Status RepairUnlessRemoved(FileGuard::OnDamage on_damage);
  // Knows the files of the moment of its first call. Only for a node that has received its stop signal.
  const DirectoryRemoval& removal();
  bool DeletedAfterSignal() const { return stop_progress_() == StopProgress::kSignalledThenDeleted; }
  void WarnOfLowSpace(TroupeNode& node);

  NodeDisk& disk_;
  const std::shared_ptr<FileGuard> guard_;  // outlives the disk
  const DiskReserve reserve_;
  const std::function<StopProgress()> stop_progress_;
  const Duration removal_patience_;
  std::once_flag stop_began_;
  std::optional<DirectoryRemoval> removal_;
  std::atomic<bool> removed_ = false;
  std::atomic<int> repairs_during_stop_ = 0;  // those that are running; they may create directories
  std::atomic<TroupeNode*> node_ = nullptr;
  std::atomic<bool> repairing_ = true;
  bool files_lost_ = false;
  int checks_until_warning_ends_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_
