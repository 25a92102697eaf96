// Whether a backup or restore runs through this node, which defers automatic splits. The CLIs announce neither their
// start nor their end, so recent calls stand for both. A split that begins all the same harms no data.
#ifndef TROUPE_KVSTORE_ADMIN_BACKUP_ACTIVITY_H_
#define TROUPE_KVSTORE_ADMIN_BACKUP_ACTIVITY_H_

#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

// Thread-safe.
class BackupActivity {
 public:
  // A CLI gives up after this long without progress. One that waits for a pipe renews its views more often.
  static constexpr Duration kMaxSilence = absl::Seconds(30);

  void OnCall(Instant now) {
    const MutexLock lock(mutex_);
    until_ = now + kMaxSilence;
  }
  bool IsRunning(Instant now) const {
    const MutexLock lock(mutex_);
    return now < until_;
  }

 private:
  mutable Mutex mutex_;
  Instant until_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_ACTIVITY_H_
