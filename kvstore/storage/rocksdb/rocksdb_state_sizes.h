// Estimates the disk space of each state, cheaply enough to do it every second. Thread-safe.
//
// RocksDB knows how much of its tables a key range takes, and that changes only with a flush or a compaction. Its
// estimate for memtables assumes rows of equal size, so the unflushed bytes of each state are counted here instead.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_SIZES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_SIZES_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/state_store.h"
#include "rocksdb/db.h"

namespace troupe {

class StateSizes {
 public:
  struct Parts {
    uint64_t keys = 0;  // users' keys and values
    uint64_t history = 0;
    uint64_t notes = 0;  // change notes
    uint64_t other = 0;

    uint64_t& Of(SystemKind kind);
  };

  explicit StateSizes(rocksdb::DB& db) : db_(db) {}

  // To be called after the change was written to the memtable, or the state dropped. Neither waits for the disk.
  void Record(StateId state, const StateChange& change);
  void Forget(StateId state);
  // May wait for the disk.
  std::map<StateId, Parts> Measure(const std::vector<StateId>& states);

 private:
  struct Known {
    Parts unflushed;
    // The rows of these kinds begin here. Those before may still be in tables, but a transfer or a split would skip
    // them.
    std::map<SystemKind, std::string> begins;
    Parts in_tables;
    uint64_t tables_version = 0;  // when `in_tables` was measured; 0 if it has to be measured again
  };

  Parts MeasureTables(StateId state, std::map<SystemKind, std::string> begins) const;
  void DiscountFlushedBytes();

  rocksdb::DB& db_;
  Mutex mutex_;
  std::map<StateId, Known> states_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STATE_SIZES_H_
