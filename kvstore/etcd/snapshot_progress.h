// How far a node's snapshots are, for `status`, the log and the metrics. etcdctl itself shows no progress.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_PROGRESS_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_PROGRESS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe::etcd {

struct SnapshotProgress {
  enum class Phase { kWaiting, kMeasuring, kSending };

  std::string Text() const;

  std::string keyspace;
  Phase phase = Phase::kWaiting;
  uint64_t total_bytes = 0;  // grows while it is measured
  uint64_t sent_bytes = 0;
};

// Thread-safe. It logs each snapshot's progress every few seconds, and at its end.
class RunningSnapshots {
 public:
  uint64_t Begin(const std::string& keyspace, Instant now);
  void Update(uint64_t id, const SnapshotProgress& progress, Instant now);
  void End(uint64_t id);
  // The oldest comes first.
  std::vector<SnapshotProgress> List() const;

 private:
  struct Entry {
    SnapshotProgress progress;
    Instant logged;
  };

  mutable Mutex mutex_;
  uint64_t last_id_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, Entry> entries_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_PROGRESS_H_
