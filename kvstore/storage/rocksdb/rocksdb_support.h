// What our RocksDB instances have in common: strict opening, and errors as Status.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_SUPPORT_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_SUPPORT_H_

#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/storage/log_store.h"
#include "kvstore/storage/storage_budget.h"

namespace troupe {

// Options with which no synced write is dropped in silence: an incomplete record at the end of the log, which a crash
// leaves, is dropped, and other damage is an error. RocksDB's default would drop all that follows the damage.
// They are the same with RocksDB 7.8 and 9.10, and each version opens the files that the other writes.
rocksdb::Options StrictOptions();

// The table format of StrictOptions, for a store that makes its own table factory.
rocksdb::BlockBasedTableOptions PortableTableOptions();

enum class OpenMode {
  kNormal,
  kCompactionPaused,  // for a nearly full disk, until a SpaceReclaimer takes over
  kReadOnly,          // changes no file; the other modes delete the tables that the manifest does not list
};

// Opens the instance in `directory`, and syncs the directory's parent: otherwise a power failure could take the whole
// directory, with all that was synced inside it.
//   kFailedPrecondition: it is open already, here or in another process.
absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenRocksDb(rocksdb::Options options, const std::string& directory,
                                                         OpenMode mode = OpenMode::kNormal);

// Whether RocksDB names a file so, as in 000004.log.
bool IsNumbered(const std::string& name, std::string_view extension);

// Makes the name of a file or directory durable.
rocksdb::Status SyncParent(rocksdb::Env& env, const std::string& path);

// `doing` completes "cannot ... DIRECTORY", as in "write to".
absl::Status ToStatus(const rocksdb::Status& status, std::string_view doing, const std::string& directory);

// Writes down whose store this is; or if that stands there, compares: kDataLoss if it is another's. Without an `owner`
// nothing is done.
absl::Status CheckOwner(rocksdb::DB& db, const std::string& directory, const std::string& owner,
                        const rocksdb::WriteOptions& options);
// Whether the error is that of CheckOwner for a store of another node.
bool HasOtherOwner(const absl::Status& error);

// Leaves a note in the directory: its files were found damaged. CheckNote then refuses them with kDataLoss.
absl::Status LeaveNote(rocksdb::Env& env, const std::string& directory);
absl::Status CheckNote(rocksdb::Env& env, const std::string& directory);
absl::Status RemoveNote(rocksdb::Env& env, const std::string& directory);

// The size of what is in memory only, or in the log alone.
uint64_t UnflushedBytes(rocksdb::DB& db);
// Leaves out the tables that a compaction is still writing, or that only an open view keeps.
uint64_t LiveTableBytes(rocksdb::DB& db);

EngineCounts CountsOf(const rocksdb::DB& db);

// For operations that cannot fail, such as adding to a WriteBatch.
void Must(const rocksdb::Status& added);
// Adds the row `header` + `body`, and copies the body only once.
void PutJoined(rocksdb::WriteBatch& batch, std::string_view key, std::string_view header, std::string_view body);

inline std::string_view View(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_SUPPORT_H_
