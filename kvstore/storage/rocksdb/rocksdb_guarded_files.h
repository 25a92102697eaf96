// Lets RocksDB keep its files through a FileGuard (kvstore/directory/file_guard.h). It then goes on reading and writing
// a file that was deleted or replaced, both before and after the guard has rewritten it.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_GUARDED_FILES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_GUARDED_FILES_H_

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <memory>
#include <string>

#include "kvstore/directory/file_guard.h"
#include "kvstore/storage/read_watchdog.h"

namespace troupe {

// `reads` sees the reads of tables.
std::unique_ptr<rocksdb::Env> NewGuardedEnv(std::shared_ptr<FileGuard> guard, std::shared_ptr<ReadWatchdog> reads);

// Call it before the store in `directory` is opened, which writes all its other files anew.
void GuardExistingTables(FileGuard& guard, const std::string& directory);
// Call it once the store has opened, and so has all its files.
void RemoveUnfinishedRewrites(const std::string& directory);

// A truncated write-ahead log cannot be rewritten, but the memtables have its rows. This flushes them, after which the
// store no longer needs the file.
void RetireDamagedWriteAheadLogs(FileGuard& guard, rocksdb::DB& db);

// RocksDB would take no more writes once a flush or compaction has met a truncated table. But neither changes the store
// when it fails, so both can be repeated. With these options, RocksDB repeats a compaction by itself. After a flush,
// writes fail as Incomplete until RepeatFailedFlush has succeeded. These four do nothing without a guarded Env.
void SurviveTruncatedTables(const std::string& directory, rocksdb::Options& options);
void RepeatFailedFlush(rocksdb::DB& db);
// Reports a truncated table that RocksDB has deleted since the last call, and that the guard may never have seen.
void ReportDiscardedTable(rocksdb::Env& env, FileGuard::OnDamage on_damage);
// Turns kDataLoss, which ends the node, into kAborted while a table of the store is truncated. The guard reports that.
absl::Status AbortedIfTruncated(const absl::Status& status, rocksdb::DB& db);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_GUARDED_FILES_H_
