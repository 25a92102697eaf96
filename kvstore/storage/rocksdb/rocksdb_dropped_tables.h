// Deletes the tables that hold only records of dropped states. That needs no free space, unlike a compaction, so it
// works on a full disk. Thread-safe.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DROPPED_TABLES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DROPPED_TABLES_H_

#include <rocksdb/db.h>

#include <map>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/copy.h"
#include "kvstore/storage/rocksdb/deleted_ranges.h"

namespace troupe {

class DroppedTables {
 public:
  explicit DroppedTables(rocksdb::DB& db) : db_(db) {}

  // Call this after the state's rows were deleted.
  void Add(StateId state);
  // Skips the states that a view still reads, so it has to be called again, about once a second. Returns the
  // key ranges of unread states whose records still take much space, as in a table that another state shares.
  std::vector<DeletedRange> DeleteUnread();

 private:
  rocksdb::DB& db_;
  Mutex mutex_;
  std::map<StateId, rocksdb::SequenceNumber> dropped_at_ TROUPE_GUARDED_BY(mutex_);  // states that may have tables
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_DROPPED_TABLES_H_
