// The memory that a node's two RocksDB instances may use. The defaults are for a node with plenty of memory.
#ifndef TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_
#define TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_

#include <cstddef>

namespace troupe {

// Each store has up to two memtables: one that takes writes, and one that is being flushed.
struct StorageBudget {
  // The size to which the state store's block cache may grow (rocksdb_cache_budget.h).
  size_t block_cache_bytes = 512 << 20;
  // What is not flushed is replayed from the Raft logs at the next start, and their entries are kept until then. This
  // bounds both.
  size_t state_memtable_bytes = 32 << 20;
  // It is usually flushed earlier, once its entries are truncated (Store::CutLogsIfLong).
  size_t log_memtable_bytes = 32 << 20;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_STORAGE_BUDGET_H_
