#include "kvstore/storage/rocksdb/rocksdb_support.h"

#include <glog/logging.h>
#include <rocksdb/cache.h>
#include <rocksdb/statistics.h>
#include <rocksdb/write_batch.h>

#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kvstore/directory/held_file.h"
#include "kvstore/storage/rocksdb/log_framing.h"
#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"
#include "kvstore/storage/rocksdb/rocksdb_private_files.h"

namespace troupe {
namespace {

constexpr size_t kMaxInfoLogBytes = 1 << 20;
constexpr size_t kInfoLogs = 3;
constexpr size_t kDefaultBlockCacheBytes = 8 << 20;
constexpr char kOwner[] = "o";
constexpr char kOtherOwnerUrl[] = "troupe/other-owner";
constexpr char kGivenUp[] = "/GIVEN-UP";

absl::StatusCode CodeOf(const rocksdb::Status& status) {
  switch (status.code()) {
    case rocksdb::Status::kOk:
      return absl::StatusCode::kOk;
    case rocksdb::Status::kNotFound:
      return absl::StatusCode::kNotFound;
    case rocksdb::Status::kCorruption:
      return absl::StatusCode::kDataLoss;
    case rocksdb::Status::kNotSupported:
    case rocksdb::Status::kBusy:
      return absl::StatusCode::kFailedPrecondition;
    case rocksdb::Status::kInvalidArgument:
      return absl::StatusCode::kInvalidArgument;
    case rocksdb::Status::kIOError:
      if (status.IsPathNotFound()) return absl::StatusCode::kDataLoss;  // a file that the store needs is gone
      return status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit
                 ? absl::StatusCode::kResourceExhausted
                 : absl::StatusCode::kInternal;
    case rocksdb::Status::kIncomplete:
    case rocksdb::Status::kTryAgain:
    case rocksdb::Status::kShutdownInProgress:
      return absl::StatusCode::kUnavailable;
    case rocksdb::Status::kTimedOut:
      return absl::StatusCode::kDeadlineExceeded;
    case rocksdb::Status::kAborted:
      return absl::StatusCode::kAborted;
    default:
      return absl::StatusCode::kInternal;
  }
}

// Whether the directory is open already. RocksDB has no code for this case, only these words.
bool IsLocked(const rocksdb::Status& status) {
  std::string text = status.ToString();
  return status.IsIOError() &&
         (text.find("lock hold by current process") != text.npos || text.find("While lock file") != text.npos);
}

// Finds the damage in the write-ahead logs and the manifest with which RocksDB would never return from opening them.
// RocksDB itself reports the files that cannot be read.
rocksdb::Status CheckRecordTypes(rocksdb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  std::string current;
  if (!env.GetChildren(directory, &names).ok()) return rocksdb::Status::OK();
  if (!rocksdb::ReadFileToString(&env, directory + "/CURRENT", &current).ok()) return rocksdb::Status::OK();
  std::string buffer(kLogBlockBytes, '\0');
  for (const std::string& name : names) {
    if (!IsNumbered(name, ".log") && current != name + "\n") continue;
    std::unique_ptr<rocksdb::SequentialFile> file;
    if (!env.NewSequentialFile(absl::StrCat(directory, "/", name), &file, {}).ok()) continue;
    for (rocksdb::Slice block; file->Read(buffer.size(), &block, buffer.data()).ok() && !block.empty();) {
      if (HasRecycledRecord(block.ToStringView())) return rocksdb::Status::Corruption(name, "a record is damaged");
    }
  }
  return rocksdb::Status::OK();
}

// The space reclaimer changes options on a full disk. Current versions of RocksDB no longer have this setting.
template <typename Options>
void TolerateOptionsFileErrors(Options& options) {
  if constexpr (requires { options.fail_if_options_file_error; }) options.fail_if_options_file_error = false;
}

// Debian's versions of RocksDB return the database in a raw pointer, and current ones in a unique_ptr.
template <typename Db>
rocksdb::Status OpenInto(std::unique_ptr<Db>& db, const rocksdb::Options& options, const std::string& directory,
                         bool read_only) {
  const auto open = [&](auto* result) {
    return read_only ? Db::OpenForReadOnly(options, directory, result) : Db::Open(options, directory, result);
  };
  if constexpr (requires { Db::OpenForReadOnly(options, directory, &db); }) {
    return open(&db);
  } else {
    Db* raw = nullptr;
    rocksdb::Status status = open(&raw);
    db.reset(raw);
    return status;
  }
}

}  // namespace

bool IsNumbered(const std::string& name, std::string_view extension) {
  return name.ends_with(extension) && name.find_first_not_of("0123456789") == name.size() - extension.size();
}

rocksdb::Status SyncParent(rocksdb::Env& env, const std::string& path) {
  const std::string parent = std::filesystem::absolute(path).lexically_normal().parent_path();
  std::unique_ptr<rocksdb::Directory> handle;
  const rocksdb::Status status = env.NewDirectory(parent, &handle);
  return status.ok() ? handle->Fsync() : status;
}

rocksdb::BlockBasedTableOptions PortableTableOptions() {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;  // RocksDB 9 defaults to 6, which 7.8 reports as corrupt
  table.checksum = rocksdb::kXXH3;
  return table;
}

rocksdb::Options StrictOptions() {
  rocksdb::Options options;
  options.env = &PrivateFilesEnv();
  options.create_if_missing = true;
  // Recycled log files would leave old records at the end of a new log, where damage could not be told from the end.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.track_and_verify_wals_in_manifest = true;
  options.recycle_log_file_num = 0;
  options.paranoid_checks = true;
  options.max_manifest_file_size = HeldFile::kMaxMirrorBytes / 2;

  // These are the defaults of RocksDB 7.8, which later versions have changed.
  rocksdb::BlockBasedTableOptions table = PortableTableOptions();
  table.block_cache = rocksdb::NewLRUCache(kDefaultBlockCacheBytes);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.write_dbid_to_manifest = false;
  options.level_compaction_dynamic_level_bytes = false;
  options.compaction_readahead_size = 0;
  TolerateOptionsFileErrors(options);

  // Counts alone cost nearly nothing; to take the time of each call would cost a read some hundred nanoseconds.
  options.statistics = rocksdb::CreateDBStatistics();
  options.statistics->set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers);

  options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  options.max_log_file_size = kMaxInfoLogBytes;
  options.keep_log_file_num = kInfoLogs;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  return options;
}

absl::Status ToStatus(const rocksdb::Status& status, std::string_view doing, const std::string& directory) {
  if (status.ok()) return absl::OkStatus();
  absl::StatusCode code = CodeOf(status);
  std::string text =
      absl::StrCat("cannot ", absl::string_view(doing.data(), doing.size()), " ", directory, ": ", status.ToString());
  if (code == absl::StatusCode::kResourceExhausted) text = absl::StrCat("the disk of ", directory, " is full: ", text);
  return absl::Status(code, text);
}

absl::Status CheckOwner(rocksdb::DB& db, const std::string& directory, const std::string& owner,
                        const rocksdb::WriteOptions& options) {
  if (owner.empty()) return absl::OkStatus();
  std::string found;
  const rocksdb::Status read = db.Get({}, kOwner, &found);
  if (read.IsNotFound()) return ToStatus(db.Put(options, kOwner, owner), "write to", directory);
  if (!read.ok()) return ToStatus(read, "read", directory);
  if (found == owner) return absl::OkStatus();
  absl::Status error = absl::DataLossError(
      absl::StrCat(directory, " belongs to another node, whose id is ", found, "; this one has ", owner));
  error.SetPayload(kOtherOwnerUrl, absl::Cord());
  return error;
}

bool HasOtherOwner(const absl::Status& error) { return error.GetPayload(kOtherOwnerUrl).has_value(); }

absl::Status LeaveNote(rocksdb::Env& env, const std::string& directory) {
  const std::string note = directory + kGivenUp;
  return ToStatus(rocksdb::WriteStringToFile(&env, "found damaged\n", note, /*should_sync=*/true), "write", note);
}

absl::Status CheckNote(rocksdb::Env& env, const std::string& directory) {
  if (!env.FileExists(directory + kGivenUp).ok()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the files in ", directory, " were found damaged"));
}

absl::Status RemoveNote(rocksdb::Env& env, const std::string& directory) {
  const std::string note = directory + kGivenUp;
  return env.FileExists(note).ok() ? ToStatus(env.DeleteFile(note), "remove", note) : absl::OkStatus();
}

void Must(const rocksdb::Status& added) { CHECK(added.ok()) << added.ToString(); }

void PutJoined(rocksdb::WriteBatch& batch, std::string_view key, std::string_view header, std::string_view body) {
  const rocksdb::Slice whole_key(key);
  const rocksdb::Slice row[] = {header, body};
  Must(batch.Put(rocksdb::SliceParts(&whole_key, 1), rocksdb::SliceParts(row, 2)));
}

uint64_t UnflushedBytes(rocksdb::DB& db) {
  uint64_t bytes = 0;
  (void)db.GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes);
  return bytes;
}

uint64_t LiveTableBytes(rocksdb::DB& db) {
  uint64_t bytes = 0;
  (void)db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  return bytes;
}

EngineCounts CountsOf(const rocksdb::DB& db) {
  const std::shared_ptr<rocksdb::Statistics> statistics = db.GetDBOptions().statistics;
  EngineCounts counts;
  for (const auto& [name, ticker] : {std::pair<const char*, rocksdb::Tickers>{"keys_read", rocksdb::NUMBER_KEYS_READ},
                                     {"keys_written", rocksdb::NUMBER_KEYS_WRITTEN},
                                     {"bytes_read", rocksdb::BYTES_READ},
                                     {"bytes_written", rocksdb::BYTES_WRITTEN},
                                     {"memtable_hits", rocksdb::MEMTABLE_HIT},
                                     {"block_cache_hits", rocksdb::BLOCK_CACHE_HIT},
                                     {"block_cache_misses", rocksdb::BLOCK_CACHE_MISS},
                                     {"bloom_filter_useful", rocksdb::BLOOM_FILTER_USEFUL},
                                     {"log_syncs", rocksdb::WAL_FILE_SYNCED},
                                     {"log_bytes", rocksdb::WAL_FILE_BYTES},
                                     {"flush_bytes_written", rocksdb::FLUSH_WRITE_BYTES},
                                     {"compaction_bytes_read", rocksdb::COMPACT_READ_BYTES},
                                     {"compaction_bytes_written", rocksdb::COMPACT_WRITE_BYTES},
                                     {"stall_micros", rocksdb::STALL_MICROS}}) {
    counts.emplace_back(name, statistics->getTickerCount(ticker));
  }
  return counts;
}

absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenRocksDb(rocksdb::Options options, const std::string& directory,
                                                         OpenMode mode) {
  const bool read_only = mode == OpenMode::kReadOnly;
  if (read_only && options.env->FileExists(directory + "/CURRENT").IsNotFound()) {
    return absl::DataLossError(absl::StrCat("cannot open ", directory, ": its file CURRENT is missing"));
  }
  options.disable_auto_compactions = mode == OpenMode::kCompactionPaused;
  SurviveTruncatedTables(directory, options);
  rocksdb::Status status = CheckRecordTypes(*options.env, directory);
  if (!status.ok()) return ToStatus(status, "open", directory);
  std::unique_ptr<rocksdb::DB> owned;
  status = OpenInto(owned, options, directory, read_only);
  if (IsLocked(status)) {
    return absl::FailedPreconditionError(absl::StrCat(directory, " is open already: ", status.ToString()));
  }
  if (status.ok() && !read_only) status = SyncParent(*options.env, directory);
  if (!status.ok()) return ToStatus(status, "open", directory);
  return owned;
}

}  // namespace troupe
