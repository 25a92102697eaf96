// Estimates what the shards that a node leads add to the limited part of a backup (kvstore/admin/backup_limit.h). An
// alert sums that over the nodes. The estimate may read the disk, so a scrape does not wait for it.
#ifndef TROUPE_SERVER_RUNTIME_BACKUP_SIZE_MONITOR_H_
#define TROUPE_SERVER_RUNTIME_BACKUP_SIZE_MONITOR_H_

#include <atomic>
#include <cstdint>
#include <memory>

namespace troupe {

class TroupeNode;

class BackupSizeMonitor {
 public:
  // To be called once a second, by one thread at a time.
  void Tick(TroupeNode& node);
  // May be called on any thread.
  uint64_t bytes() const { return *bytes_; }

 private:
  const std::shared_ptr<std::atomic<uint64_t>> bytes_ = std::make_shared<std::atomic<uint64_t>>(0);
  uint64_t ticks_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_BACKUP_SIZE_MONITOR_H_
