// The memory and the threads that a node's two RocksDB instances may use. The defaults are for a node with plenty of
// memory and few processors.
#ifndef TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_
#define TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_

#include <cstddef>

namespace troupe {

struct StorageBudget {
  // The size to which the state store's block cache may grow (rocksdb_cache_budget.h).
  size_t block_cache_bytes = 512 << 20;
  // For the state store's recently read records (record_cache.h).
  size_t row_cache_bytes = 32 << 20;
  // What is not flushed is replayed from the Raft logs at the next start, and their entries are kept until then. This
  // bounds both.
  size_t state_memtable_bytes = 32 << 20;
  // It is usually flushed earlier, once its entries are truncated (Store::CutLogsIfLong).
  size_t log_memtable_bytes = 32 << 20;
  // One takes writes while the others are being flushed. The log store always has two.
  int state_memtables = 2;

  // The two stores share these threads. Fewer compactions run at once if the disk has no space for all of them.
  int flush_threads = 1;
  int compaction_threads = 1;
  // Whether replicas that write at the same time each insert their own rows. Otherwise one does so for all.
  bool concurrent_state_writes = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_
