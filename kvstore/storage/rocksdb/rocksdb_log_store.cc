#include "kvstore/storage/rocksdb/rocksdb_log_store.h"

#include <glog/logging.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"
#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

constexpr char kCopy = 'c';
constexpr char kEntry = 'e';
constexpr char kUnfinished = 'f';
constexpr char kHardState = 'h';
constexpr char kHighestState = 'n';
constexpr char kTombstone = 't';
constexpr char kClusterMap[] = "m";
constexpr char kRound[] = "r";

constexpr int kFailedFlushPauseMicros = 10'000;

std::string ShardKey(char kind, ShardId shard) {
  std::string key(1, kind);
  AppendBigEndian(key, shard, 2);
  return key;
}

std::string EntryKey(ShardId shard, raft::LogIndex index) {
  std::string key = ShardKey(kEntry, shard);
  AppendBigEndian(key, index.value(), 8);
  return key;
}

raft::LogIndex IndexOf(std::string_view entry_key) { return raft::LogIndex(ReadBigEndian(entry_key.substr(3))); }

// A batch that grows copies all that it has.
size_t ExpectedBatchBytes(const std::vector<const LogWrite*>& writes) {
  constexpr size_t kRowBytes = 64;
  size_t bytes = (writes.size() + 1) * kRowBytes;
  for (const LogWrite* write : writes) {
    for (const raft::EntryPtr& entry : write->append) bytes += kRowBytes + entry->data.size();
  }
  return bytes;
}

rocksdb::Options MakeOptions(rocksdb::Env* env, OpenMode mode) {
  rocksdb::Options options = StrictOptions();
  if (env != nullptr) options.env = env;
  // Logs are written in their order and read only when a replica starts, so what is in memory need not be sorted.
  // A read-only store keeps its write-ahead log in memory, and would sort it for every read.
  if (mode != OpenMode::kReadOnly) options.memtable_factory = std::make_shared<rocksdb::VectorRepFactory>();
  options.allow_concurrent_memtable_write = false;
  options.compression = rocksdb::kNoCompression;
  // With one column family, this only limits how much of a write-ahead log is preallocated at a time.
  options.max_total_wal_size = 16 << 20;
  return options;
}

}  // namespace

absl::StatusOr<std::unique_ptr<RocksDbLogStore>> RocksDbLogStore::Open(const std::string& directory, rocksdb::Env* env,
                                                                       const std::string& owner, OpenMode mode,
                                                                       const StorageBudget& budget) {
  rocksdb::Options options = MakeOptions(env, mode);
  options.write_buffer_size = budget.log_memtable_bytes;
  absl::StatusOr<std::unique_ptr<LogMark>> mark = LogMark::Open(directory + ".mark", *options.env);
  if (!mark.ok()) return mark.status();
  // A log is given up when a peer knows of entries that it lacks. What it has is still good for a recovery.
  if (mode != OpenMode::kReadOnly) {
    if (absl::Status usable = CheckNote(*options.env, directory); !usable.ok()) return usable;
  }
  // RocksDB would make an empty log.
  if ((**mark).round() > 0 && !options.env->FileExists(directory + "/CURRENT").ok()) {
    return absl::DataLossError(absl::StrCat("the log in ", directory, " is gone"));
  }
  absl::StatusOr<std::unique_ptr<rocksdb::DB>> db = OpenRocksDb(options, directory, mode);
  if (!db.ok()) return db.status();
  rocksdb::WriteOptions synced;
  synced.sync = true;
  if (absl::Status own = CheckOwner(**db, directory, owner, synced); !own.ok()) return own;
  std::unique_ptr<RocksDbLogStore> store(new RocksDbLogStore(directory, *std::move(mark), *std::move(db)));
  absl::Status sound = store->CheckMark();
  if (sound.ok()) sound = store->ReadCopies();
  if (sound.ok()) sound = store->ReadPlacement();
  if (!sound.ok()) return sound;
  return store;
}

absl::Status RocksDbLogStore::CheckManifest(const std::string& directory, rocksdb::Env* env) {
  const auto db = OpenRocksDb(MakeOptions(env, OpenMode::kReadOnly), directory, OpenMode::kReadOnly);
  if (!db.ok()) return absl::OkStatus();  // the log is new, or Open reports the error
  // The first round of every node takes a state.
  std::string row;
  if (!(**db).Get({}, std::string(1, kHighestState), &row).IsNotFound()) return absl::OkStatus();
  if ((**db).Get({}, kRound, &row).IsNotFound()) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("the log in ", directory, " has lost its oldest rows: its manifest is damaged"));
}

RocksDbLogStore::RocksDbLogStore(std::string directory, std::unique_ptr<LogMark> mark, std::unique_ptr<rocksdb::DB> db)
    : directory_(std::move(directory)),
      mark_(std::move(mark)),
      db_(std::move(db)),
      early_flush_bytes_(db_->GetOptions().write_buffer_size / 2) {}

absl::Status RocksDbLogStore::CheckMark() {
  std::string last;
  const rocksdb::Status found = db_->Get({}, kRound, &last);
  if (!found.ok() && !found.IsNotFound()) return ToStatus(found, "read", directory_);
  round_ = ReadBigEndian(last);
  if (round_ >= mark_->round()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the log in ", directory_, " ends with round ", round_, ", but it had ",
                                          mark_->round(),
                                          ": its end is damaged, or an older log was put in its place"));
}

RocksDbLogStore::~RocksDbLogStore() {
  const rocksdb::Status closed = db_->Close();
  LOG_IF(WARNING, !closed.ok()) << "closing " << directory_ << ": " << closed.ToString();
}

absl::Status RocksDbLogStore::ReadCopies() {
  std::string highest;
  const rocksdb::Status found = db_->Get({}, std::string(1, kHighestState), &highest);
  if (!found.ok() && !found.IsNotFound()) return ToStatus(found, "read", directory_);
  MutexLock lock(mutex_);
  highest_state_ = StateId(ReadBigEndian(highest));
  CheckedScan copies(*db_, std::string(1, kCopy), std::string(1, kCopy + 1));
  for (; copies.Valid(); copies.Next()) {
    const ShardId shard = static_cast<ShardId>(ReadBigEndian(copies.key().substr(1)));
    absl::StatusOr<Copy> copy = DecodeCopy(copies.value());
    if (!copy.ok()) return copy.status();
    absl::StatusOr<raft::LogIndex> last = FindLast(shard, copy->start.index);
    if (!last.ok()) return last.status();
    logs_[shard] = {*std::move(copy), *last};
  }
  if (!copies.status().ok()) return copies.status();
  CheckedScan unfinished(*db_, std::string(1, kUnfinished), std::string(1, kUnfinished + 1));
  for (; unfinished.Valid(); unfinished.Next()) {
    const ShardId shard = static_cast<ShardId>(ReadBigEndian(unfinished.key().substr(1)));
    unfinished_[shard] = StateId(ReadBigEndian(unfinished.value()));
  }
  return unfinished.status();
}

absl::Status RocksDbLogStore::ReadPlacement() {
  MutexLock lock(mutex_);
  const rocksdb::Status found = db_->Get({}, kClusterMap, &cluster_map_);
  if (!found.ok() && !found.IsNotFound()) return ToStatus(found, "read", directory_);
  CheckedScan scan(*db_, std::string(1, kTombstone), std::string(1, kTombstone + 1));
  for (; scan.Valid(); scan.Next()) {
    tombstones_[static_cast<ShardId>(ReadBigEndian(scan.key().substr(1)))] =
        raft::ReplicaId(ReadBigEndian(scan.value()));
  }
  return scan.status();
}

absl::StatusOr<raft::LogIndex> RocksDbLogStore::FindLast(ShardId shard, raft::LogIndex start) {
  raft::LogIndex last = start;
  CheckedScan scan(*db_, EntryKey(shard, start + 1), EntryKey(shard, raft::LogIndex(UINT64_MAX)));
  for (; scan.Valid(); scan.Next()) last = IndexOf(scan.key());
  if (!scan.status().ok()) return scan.status();
  return last;
}

absl::Status RocksDbLogStore::Write(const std::vector<const LogWrite*>& writes, bool sync) {
  rocksdb::WriteBatch batch(ExpectedBatchBytes(writes));
  {
    MutexLock lock(mutex_);
    for (const LogWrite* write : writes) Add(*write, batch);
  }
  std::string round;
  AppendBigEndian(round, ++round_, 8);
  Must(batch.Put(kRound, round));
  rocksdb::WriteOptions options;
  options.sync = sync;
  rocksdb::Status written = db_->Write(options, &batch);
  // Nothing was written then. LogWriter limits the time that this may take.
  while (written.IsIncomplete()) {
    db_->GetEnv()->SleepForMicroseconds(kFailedFlushPauseMicros);
    RepeatFailedFlush(*db_);
    written = db_->Write(options, &batch);
  }
  if (!written.ok()) return ToStatus(written, "write to", directory_);
  for (const LogWrite* write : writes) {
    if (!write->erase) continue;
    erased_.Add({EntryKey(write->shard, {}), EntryKey(write->shard, raft::LogIndex(UINT64_MAX)),
                 db_->GetLatestSequenceNumber()});
  }
  // The replicas truncate their logs at about the same time, which may take several rounds.
  if (std::ranges::none_of(writes, [](const LogWrite* write) { return write->compact.has_value(); })) {
    FlushIfMostlyTruncated();
  }
  return sync ? mark_->SetRound(round_) : absl::OkStatus();
}

// A flush leaves out the entries that were truncated in the same memtable, so now it has the least to write.
void RocksDbLogStore::FlushIfMostlyTruncated() {
  if (truncated_bytes_ < early_flush_bytes_) return;
  truncated_bytes_ = 0;
  // With two flushes in progress, writes would stall.
  uint64_t flushing = 0;
  if (!db_->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &flushing) || flushing > 0) return;
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // otherwise this call may wait for a compaction
  (void)db_->Flush(options);         // an error that matters fails the next write
}

absl::Status RocksDbLogStore::CheckFiles() { return ToStatus(db_->VerifyChecksum(), "verify", directory_); }

absl::Status RocksDbLogStore::GiveUp() { return LeaveNote(*db_->GetEnv(), directory_); }

absl::Status RocksDbLogStore::KeepClock(uint64_t clock) {
  const absl::Status set = mark_->SetClock(clock);
  return set.ok() ? mark_->Sync() : set;
}

void RocksDbLogStore::Add(const LogWrite& write, rocksdb::WriteBatch& batch) {
  const ShardId shard = write.shard;
  if (write.cluster_map) Must(batch.Put(kClusterMap, cluster_map_ = *write.cluster_map));
  // CheckManifest needs this row, and a node without replicas takes no state.
  if (write.cluster_map && highest_state_ == StateId(0)) {
    Must(batch.Put(std::string(1, kHighestState), std::string(8, '\0')));
  }
  if (write.erase) return Erase(shard, batch);
  if (write.take_state && *write.take_state > highest_state_) {
    highest_state_ = *write.take_state;
    std::string highest;
    AppendBigEndian(highest, highest_state_.value(), 8);
    Must(batch.Put(std::string(1, kHighestState), highest));
    if (!write.begin && !write.only_reserves) {
      unfinished_[shard] = *write.take_state;
      Must(batch.Put(ShardKey(kUnfinished, shard), highest));
    }
  }
  if (write.begin && unfinished_.erase(shard) > 0) Must(batch.Delete(ShardKey(kUnfinished, shard)));
  if (write.begin) {
    CHECK(write.hard_state.has_value()) << "shard " << shard << " gets a copy that does not know its term";
    Must(batch.DeleteRange(EntryKey(shard, {}), EntryKey(shard, raft::LogIndex(UINT64_MAX))));
    logs_[shard] = {*write.begin, write.begin->start.index};
  }
  if (write.compact && write.compact->index > logs_.at(shard).copy.start.index) {
    Log& log = logs_.at(shard);
    CHECK(write.compact->index <= log.last) << "shard " << shard << " compacts past the end of its log";
    Must(batch.DeleteRange(EntryKey(shard, log.copy.start.index), EntryKey(shard, write.compact->index + 1)));
    log.copy.start = *write.compact;
    truncated_bytes_ += std::exchange(log.appended_bytes, 0);
  }
  if (write.begin || write.compact) Must(batch.Put(ShardKey(kCopy, shard), EncodeCopy(logs_.at(shard).copy)));
  if (write.hard_state) Must(batch.Put(ShardKey(kHardState, shard), EncodeHardState(*write.hard_state)));
  if (!write.append.empty()) Append(shard, write.append, batch);
}

void RocksDbLogStore::Erase(ShardId shard, rocksdb::WriteBatch& batch) {
  const raft::ReplicaId replica = tombstones_[shard] = logs_.at(shard).copy.replica;
  logs_.erase(shard);
  unfinished_.erase(shard);
  std::string id;
  AppendBigEndian(id, replica.value(), 8);
  Must(batch.Put(ShardKey(kTombstone, shard), id));
  for (const char kind : {kCopy, kHardState, kUnfinished}) Must(batch.Delete(ShardKey(kind, shard)));
  Must(batch.DeleteRange(EntryKey(shard, {}), EntryKey(shard, raft::LogIndex(UINT64_MAX))));
}

void RocksDbLogStore::Append(ShardId shard, const std::vector<raft::EntryPtr>& entries, rocksdb::WriteBatch& batch) {
  Log& log = logs_.at(shard);
  const raft::LogIndex first = entries.front()->index;
  CHECK(first > log.copy.start.index && first <= log.last + 1) << "shard " << shard << " leaves a gap in its log";
  // The old end must go, too: a start would take it for the end of the new entries, and its terms may be lower.
  if (first <= log.last) Must(batch.DeleteRange(EntryKey(shard, first), EntryKey(shard, log.last + 1)));
  for (const raft::EntryPtr& entry : entries) {
    PutJoined(batch, EntryKey(shard, entry->index), EncodeEntryHeader(*entry), entry->data);
    log.appended_bytes += entry->bytes();
  }
  log.last = entries.back()->index;
}

StateId RocksDbLogStore::highest_state() const {
  MutexLock lock(mutex_);
  return highest_state_;
}

std::map<ShardId, StateId> RocksDbLogStore::Unfinished() const {
  MutexLock lock(mutex_);
  return unfinished_;
}

std::map<ShardId, raft::ReplicaId> RocksDbLogStore::Tombstones() const {
  MutexLock lock(mutex_);
  return tombstones_;
}

std::string RocksDbLogStore::SavedMap() const {
  MutexLock lock(mutex_);
  return cluster_map_;
}

std::map<ShardId, Copy> RocksDbLogStore::Copies() const {
  MutexLock lock(mutex_);
  std::map<ShardId, Copy> copies;
  for (const auto& [shard, log] : logs_) copies[shard] = log.copy;
  return copies;
}

absl::StatusOr<StoredLog> RocksDbLogStore::Load(ShardId shard) {
  Log log;
  {
    MutexLock lock(mutex_);
    log = logs_.at(shard);
  }
  StoredLog stored{.copy = log.copy};
  std::string row;
  const rocksdb::Status found = db_->Get({}, ShardKey(kHardState, shard), &row);
  if (found.IsNotFound()) {
    return absl::DataLossError(absl::StrCat("the log of shard ", shard, " in ", directory_, " has lost its term"));
  }
  if (!found.ok()) return AbortedIfTruncated(ToStatus(found, "read", directory_), *db_);
  absl::StatusOr<raft::HardState> hard_state = DecodeHardState(row);
  if (!hard_state.ok()) return hard_state.status();
  stored.hard_state = *hard_state;
  CheckedScan scan(*db_, EntryKey(shard, log.copy.start.index + 1), EntryKey(shard, log.last + 1));
  for (raft::LogIndex index = log.copy.start.index + 1; index <= log.last; ++index, scan.Next()) {
    if (!scan.status().ok()) return AbortedIfTruncated(scan.status(), *db_);
    if (!scan.Valid() || scan.key() != EntryKey(shard, index)) {
      return absl::DataLossError(absl::StrCat("the log of shard ", shard, " in ", directory_, " lacks entry ",
                                              index.value(), " of ", log.last.value()));
    }
    absl::StatusOr<raft::EntryPtr> entry = DecodeEntry(index, scan.value());
    if (!entry.ok()) return entry.status();
    stored.entries.push_back(*std::move(entry));
  }
  return stored;
}

}  // namespace troupe
