// Records damage that a compaction has found. RocksDB would reject all writes from then on, which ends the node at
// every start; the state store decides instead. A failed compaction changes no table. Thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTION_DAMAGE_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTION_DAMAGE_H_

#include <rocksdb/listener.h>

#include <utility>

#include "actor/base/mutex.h"

namespace troupe {

class CompactionDamage final : public rocksdb::EventListener {
 public:
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (reason != rocksdb::BackgroundErrorReason::kCompaction || !error->IsCorruption()) return;
    MutexLock lock(mutex_);
    status_ = std::exchange(*error, rocksdb::Status::OK());
  }

  rocksdb::Status status() const {
    MutexLock lock(mutex_);
    return status_;
  }

 private:
  mutable Mutex mutex_;
  rocksdb::Status status_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_COMPACTION_DAMAGE_H_
