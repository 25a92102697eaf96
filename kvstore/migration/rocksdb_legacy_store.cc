#include "kvstore/migration/rocksdb_legacy_store.h"

#include <rocksdb/db.h>

#include <fstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/storage/rocksdb/log_framing.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

constexpr char kData = 'd';
constexpr char kRevision = 'r';
constexpr size_t kVersionBytes = 8;

std::string ShardKey(char kind, uint64_t shard) {
  std::string key(1, kind);
  AppendBigEndian(key, shard, 2);
  return key;
}

std::vector<rocksdb::Env::FileAttributes> FilesIn(const std::string& directory) {
  std::vector<rocksdb::Env::FileAttributes> files;
  if (!rocksdb::Env::Default()->GetChildrenFileAttributes(directory, &files).ok()) return {};
  return files;
}

LogFraming FramingOf(const std::string& directory, const std::string& name) {
  std::ifstream file(absl::StrCat(directory, "/", name), std::ios::binary);
  return CheckLogFraming(file);
}

// Finds the damage in write-ahead logs and the manifest that RocksDB has accepted when it opened them.
absl::Status CheckLogs(const std::string& directory) {
  const auto damaged = [&directory](const std::string& name) {
    return absl::DataLossError(absl::StrCat(directory, "/", name, " has a damaged record"));
  };
  std::string manifest;
  std::ifstream(directory + "/CURRENT") >> manifest;
  // A truncated manifest may have lost a whole table. Its records are small, so a killed process does not tear them.
  if (FramingOf(directory, manifest) != LogFraming::kIntact) return damaged(manifest);

  bool has_log = false;
  for (const auto& file : FilesIn(directory)) {
    if (!IsNumbered(file.name, ".log")) continue;
    has_log = true;
    if (FramingOf(directory, file.name) == LogFraming::kDamaged) return damaged(file.name);
  }
  // Even after a clean stop, the latest writes are in the log only.
  if (!has_log) return absl::DataLossError(absl::StrCat(directory, " has lost its write-ahead log (*.log)"));
  return absl::OkStatus();
}

class RocksDbLegacyStore final : public LegacyStore {
 public:
  RocksDbLegacyStore(std::string directory, std::unique_ptr<rocksdb::DB> db)
      : directory_(std::move(directory)), db_(std::move(db)) {}

  // Fails if there are rows that no call of Revision or Scan would see, as in a store of another format.
  absl::Status CheckLayout() {
    const std::unique_ptr<rocksdb::Iterator> row(db_->NewIterator({}));
    const std::pair<std::string, std::string> gaps[] = {{"", ShardKey(kData, 0)},
                                                        {ShardKey(kData, kShards), ShardKey(kRevision, 0)},
                                                        {ShardKey(kRevision, kShards), ""}};
    for (const auto& [first, end] : gaps) {
      row->Seek(first);
      if (!row->status().ok()) return ToStatus(row->status(), "read", directory_);
      if (row->Valid() && (end.empty() || View(row->key()) < end)) return Malformed(View(row->key()));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<uint64_t> Revision(ShardId shard) override {
    const std::string key = ShardKey(kRevision, shard);
    std::string value;
    const rocksdb::Status found = db_->Get({}, key, &value);
    if (found.IsNotFound()) return 0;
    if (!found.ok()) return ToStatus(found, "read", directory_);
    if (value.size() != kVersionBytes) return Malformed(key);
    return ReadBigEndian(value);
  }

  absl::Status Scan(ShardId shard, KeyOrder order, const RecordVisitor& visit) override {
    const absl::StatusOr<uint64_t> revision = Revision(shard);
    if (!revision.ok()) return revision.status();
    const std::string prefix = ShardKey(kData, shard), end = ShardKey(kData, shard + 1);
    const rocksdb::Slice lower_bound(prefix), upper_bound(end);
    rocksdb::ReadOptions options;
    options.iterate_lower_bound = &lower_bound;
    options.iterate_upper_bound = &upper_bound;
    options.fill_cache = false;
    const std::unique_ptr<rocksdb::Iterator> row(db_->NewIterator(options));
    const bool ascending = order == KeyOrder::kAscending;
    for (ascending ? row->SeekToFirst() : row->SeekToLast(); row->Valid(); ascending ? row->Next() : row->Prev()) {
      const std::string_view key = View(row->key()), value = View(row->value());
      if (value.size() < kVersionBytes) return Malformed(key);
      const LegacyRecord record{.key = key.substr(prefix.size()),
                                .value = value.substr(kVersionBytes),
                                .version = ReadBigEndian(value.substr(0, kVersionBytes))};
      if (record.version == 0 || record.version > *revision) return Malformed(key);
      if (shard_map_.ShardOfSlot(SlotOf(record.key)) != shard) return Malformed(key);
      if (absl::Status visited = visit(record); !visited.ok()) return visited;
    }
    return ToStatus(row->status(), "read", directory_);
  }

 private:
  absl::Status Malformed(std::string_view key) const {
    return absl::DataLossError(absl::StrCat(directory_, " has a malformed row: ", KeyForPeople(key)));
  }

  const std::string directory_;
  const std::unique_ptr<rocksdb::DB> db_;
  const ShardMap shard_map_ = ShardMap::Founding(kShards);
};

}  // namespace

absl::StatusOr<std::unique_ptr<LegacyStore>> OpenLegacyStore(const std::string& directory) {
  if (rocksdb::Env::Default()->FileExists(directory + "/CURRENT").IsNotFound()) {
    return absl::DataLossError(absl::StrCat(directory, "/CURRENT is missing or cannot be accessed"));
  }
  rocksdb::Options options;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.track_and_verify_wals_in_manifest = true;
  // An iterator of RocksDB 7.8 may skip a damaged table and report OK, so all tables are opened and verified up front.
  options.max_open_files = -1;
  absl::StatusOr<std::unique_ptr<rocksdb::DB>> db = OpenRocksDb(options, directory, OpenMode::kReadOnly);
  if (!db.ok()) return db.status();
  if (const rocksdb::Status verified = (*db)->VerifyChecksum(); !verified.ok()) {
    return ToStatus(verified, "read", directory);
  }
  if (absl::Status checked = CheckLogs(directory); !checked.ok()) return checked;
  auto store = std::make_unique<RocksDbLegacyStore>(directory, *std::move(db));
  if (absl::Status checked = store->CheckLayout(); !checked.ok()) return checked;
  return store;
}

uint64_t LegacyStoreBytes(const std::string& directory) {
  uint64_t bytes = 0;
  for (const auto& file : FilesIn(directory)) {
    if (IsNumbered(file.name, ".sst") || IsNumbered(file.name, ".log")) bytes += file.size_bytes;
  }
  return bytes;
}

}  // namespace troupe
