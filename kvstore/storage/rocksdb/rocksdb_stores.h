// Opens the two stores of a node, and finds out whether they are whole and belong together.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STORES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STORES_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/state_store.h"
#include "kvstore/storage/storage_budget.h"

namespace rocksdb {
class DB;
class Env;
}  // namespace rocksdb

namespace troupe {

class DroppedTables;

class DeletedRanges;

struct Stores {
  std::unique_ptr<LogStore> logs;
  std::unique_ptr<StateStore> states;
  // What the two stores own, for a SpaceReclaimer.
  rocksdb::DB* log_db = nullptr;
  rocksdb::DB* state_db = nullptr;
  DeletedRanges* erased_logs = nullptr;
  DeletedRanges* dropped_states = nullptr;
  DeletedRanges* slow_ranges = nullptr;
  DroppedTables* dropped_tables = nullptr;
};

struct StoresOptions {
  std::string directory;
  std::string owner;            // the id of the node that the stores belong to; empty for none
  rocksdb::Env* env = nullptr;  // where the directory lies; null stands for the machine's file system
  // Whether to decode all logs. Otherwise a missing entry is found when a replica reads its log.
  bool read_all_logs = false;
  // Whether automatic compaction is off until a SpaceReclaimer turns it on.
  bool pause_compaction = false;
  StorageBudget budget = {};
};

// Opens DIRECTORY/log and DIRECTORY/state, and makes them if they are missing. Removes the states that belong to no
// copy.
//
// States that are damaged or lost are no error if other nodes have copies of the same shards: each replica then gets
// its state from them. Files that cannot be opened at all are set aside, in DIRECTORY/state.damaged, until the next
// start that finds all states whole.
//   kFailedPrecondition: the stores are open already.
//   kDataLoss:           something is damaged or lost that no other node can replace, or the log is. Each error says
//                        what to do.
absl::StatusOr<Stores> OpenStores(const StoresOptions& options);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_STORES_H_
