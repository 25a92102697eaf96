// Checks a node's files and volumes, and keeps its warnings and problems about them up to date. StoreHealth reports a
// disk that is already full, or slow.
#ifndef TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "kvstore/storage/rocksdb/node_disk.h"
#include "server/node/node.h"

namespace troupe {

class DiskMonitor {
 public:
  DiskMonitor(NodeDisk& disk, const DiskReserve& reserve) : disk_(disk), reserve_(reserve) {}

  // Files are checked from now on. May be called on any thread.
  void ReportTo(TroupeNode& node) { node_ = &node; }
  // Lets the operator delete the directory, as after a decommission. May be called on any thread.
  void StopRepairing() { repairing_ = false; }

  // To be called about once a second, by one thread at a time. Blocks while it rewrites files.
  DiskRoom Check();
  // For a node that is stopping, after the last Check. kDataLoss says what its next start will miss.
  absl::Status CheckAtStop();
  // For a process that is about to end because a store has failed. Whatever broke that store may have changed other
  // files since the last Check. May be called on any thread.
  void RepairBeforeExit();

 private:
  absl::Status CheckFiles(TroupeNode& node);
  void WarnOfLowSpace(TroupeNode& node);

  NodeDisk& disk_;
  const DiskReserve reserve_;
  std::atomic<TroupeNode*> node_ = nullptr;
  std::atomic<bool> repairing_ = true;
  bool files_lost_ = false;
  int checks_until_warning_ends_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_DISK_MONITOR_H_
