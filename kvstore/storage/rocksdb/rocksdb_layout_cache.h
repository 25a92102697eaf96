// Keeps the layouts of the states in memory, since every read and write of a key needs one. Thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LAYOUT_CACHE_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LAYOUT_CACHE_H_

#include <rocksdb/db.h>

#include <map>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/storage/copy.h"
#include "kvstore/storage/row_layout.h"

namespace troupe {

class LayoutCache {
 public:
  explicit LayoutCache(rocksdb::DB& db) : db_(db) {}

  // The current layout, which only the state's writer may rely on. The first call for a state reads the disk.
  absl::StatusOr<RowLayout> Get(StateId state);
  // The layout at the snapshot in `options`, from the store itself.
  absl::StatusOr<RowLayout> Read(StateId state, const rocksdb::ReadOptions& options) const;
  // A replica's state stays ordered, so a true answer also holds for every snapshot that is taken afterwards.
  bool IsOrdered(StateId state) const;

  // To be called after the layout was written, or the state dropped.
  void Set(StateId state, RowLayout layout);
  void Forget(StateId state);

 private:
  rocksdb::DB& db_;
  mutable Mutex mutex_;
  std::map<StateId, RowLayout> layouts_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_LAYOUT_CACHE_H_
