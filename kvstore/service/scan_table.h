// The open scans of a node. It keeps their views for as long as they are needed, and limits their number.
//
// Clients buffer megabytes, so a slow reader looks like one that has stopped, for minutes at a time. A scan that is
// left unread for longer is idle. Even that is ended only when its place is needed, or a disk is full.
#ifndef TROUPE_KVSTORE_SERVICE_SCAN_TABLE_H_
#define TROUPE_KVSTORE_SERVICE_SCAN_TABLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/service/cross_shard.h"
#include "kvstore/service/key_listing.h"
#include "kvstore/service/router.h"

namespace troupe {

// Thread-safe. The router must outlive it, and it must outlive the executor's timers.
class ScanTable {
 public:
  using EndScan = std::function<void(const absl::Status&)>;

  explicit ScanTable(Router& router) : router_(router) {}

  // Returns the scan's ID. Keeps renewing the snapshot, which has no shards for a plain scan. `reader` is called if the
  // scan is evicted, and the scan is closed soon after it is destroyed.
  absl::StatusOr<uint64_t> Open(PageRequest request, const ClusterSnapshot& snapshot, std::weak_ptr<EndScan> reader);
  // The scan waits for its reader, and may be evicted, until Resume.
  void Pause(uint64_t id);
  // Null if the scan was evicted.
  std::shared_ptr<KeyListing> Resume(uint64_t id);
  void Close(uint64_t id);

 private:
  struct OpenScan {
    std::shared_ptr<KeyListing> listing;
    ClusterSnapshot snapshot;
    std::weak_ptr<EndScan> reader;
    Instant renewed;
    Instant idle_from = Instant::Never();
  };

  // Removes the scans without a reader, and an idle one if the table is still full.
  std::vector<OpenScan> MakeRoom(Instant now) TROUPE_REQUIRES(mutex_);
  void DropViews(const OpenScan& scan);
  void RenewLater(uint64_t id);
  void Renew(uint64_t id);

  Router& router_;
  Mutex mutex_;
  std::map<uint64_t, OpenScan> scans_ TROUPE_GUARDED_BY(mutex_);
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_SCAN_TABLE_H_
