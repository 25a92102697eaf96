#include "kvstore/storage/rocksdb/rocksdb_state_store.h"

#include <glog/logging.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>
#include <sys/resource.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvstore/storage/rocksdb/rocksdb_batch_writer.h"
#include "kvstore/storage/rocksdb/rocksdb_cache_budget.h"
#include "kvstore/storage/rocksdb/rocksdb_cache_misses.h"
#include "kvstore/storage/rocksdb/rocksdb_checked_scan.h"
#include "kvstore/storage/rocksdb/rocksdb_compaction_damage.h"
#include "kvstore/storage/rocksdb/rocksdb_compactor.h"
#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"
#include "kvstore/storage/rocksdb/rocksdb_state_view.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_row_types.h"
#include "kvstore/storage/rocksdb/state_rows.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

using namespace state_rows;

// Drop waits for up to 30 s while writes are stalled.
constexpr int kDropRetries = 300;
constexpr int kDropRetryMicros = 100'000;

// A status request waits one second for Stats.
constexpr absl::Duration kStatsScanTime = absl::Milliseconds(300);

constexpr size_t kBytesPerSync = 512 << 10;
// The usual limit is 1,024 open files, and the sockets need some of them.
constexpr rlim_t kMaxOpenFiles = 512;

int MaxOpenFiles() {
  rlimit limit{};
  const bool known = getrlimit(RLIMIT_NOFILE, &limit) == 0;
  return static_cast<int>(known ? std::min(kMaxOpenFiles, limit.rlim_cur / 2) : kMaxOpenFiles);
}

rocksdb::ReadOptions OptionsFor(StateStore::ReadFrom from) {
  rocksdb::ReadOptions options;
  if (from == StateStore::ReadFrom::kMemory) options.read_tier = rocksdb::kBlockCacheTier;
  return options;
}

// Each batch writes the applied point of its state anew, and a row of answers behind the last one. So a memtable
// remembers where these lie, and does not search for their places.
class RowsOfEachBatch final : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "batch"; }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override { return {key.data(), 1 + kStateBytes}; }
  // The begin of a range to delete must not be in here: RocksDB keeps such ranges in a list of their own, but would
  // look there at a place that it remembers from the other list. For answers it is the one key without an index.
  bool InDomain(const rocksdb::Slice& key) const override {
    return key[0] == kApplied || (key[0] == kAnswers && key.size() > 1 + kStateBytes);
  }
};

rocksdb::Options MakeOptions(rocksdb::Env* env, const std::shared_ptr<CacheBudget>& budget) {
  rocksdb::Options options = StrictOptions();
  if (env != nullptr) options.env = env;
  rocksdb::BlockBasedTableOptions table = PortableTableOptions();
  table.block_cache = budget->cache();
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  options.listeners.push_back(budget);
  options.statistics = std::make_shared<CacheMissCounter>(options.statistics);  // the views' scans rely on it
  // The index has each block's first key, so a scan that ends before it does not read the block.
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearchWithFirstKey;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  const std::vector<rocksdb::CompressionType> supported = rocksdb::GetSupportedCompressions();
  const bool lz4 = std::find(supported.begin(), supported.end(), rocksdb::kLZ4Compression) != supported.end();
  options.compression = lz4 ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
  // Written out at once, a whole table would hold up the syncs of the log for tens of milliseconds.
  options.bytes_per_sync = kBytesPerSync;
  options.level_compaction_dynamic_level_bytes = true;
  options.memtable_insert_with_hint_prefix_extractor = std::make_shared<RowsOfEachBatch>();
  // Most keys are not in the memtable, and a Bloom filter spares their reads the search.
  options.memtable_whole_key_filtering = true;
  options.memtable_prefix_bloom_size_ratio = 0.01;
  options.max_open_files = MaxOpenFiles();
  // The limit is divided among the shards of the table cache and rounded up for each; by default there are 64.
  options.table_cache_numshardbits = 3;
  options.sst_partitioner_factory = NewTableSplitter();
  // A compaction would preallocate a whole table, however little it has to write.
  options.allow_fallocate = false;
  // With no_slowdown, writes are refused from the slowdown on; so the slowdown begins where a stop would.
  options.level0_slowdown_writes_trigger = options.level0_stop_writes_trigger;
  return options;
}

void SetBudget(const StorageBudget& budget, rocksdb::Options& options) {
  options.write_buffer_size = budget.state_memtable_bytes;
  options.max_write_buffer_number = budget.state_memtables;
  // These also enlarge the process's thread pools, which serve the log store too.
  options.max_background_flushes = budget.flush_threads;
  options.max_background_compactions = budget.compaction_threads;
  // Writes that really overlap lose the hint of RowsOfEachBatch, so this pays only with cores to spare.
  options.allow_concurrent_memtable_write = budget.concurrent_state_writes;
}

// Import gives its files such names until RocksDB takes them over.
constexpr char kImport[] = "/import-";

// Removes what a crash has left of an import.
void RemoveImports(rocksdb::Env& env, const std::string& directory) {
  std::vector<std::string> names;
  (void)env.GetChildren(directory, &names);  // there may be no directory yet
  for (const std::string& name : names) {
    if (absl::StartsWith("/" + name, kImport)) (void)env.DeleteFile(directory + "/" + name);
  }
}

// While a compaction runs, ingested tables land in level 0. Imports must wait before those stop all writes, at 36
// tables.
bool IsLevel0Crowded(rocksdb::DB& db) {
  constexpr int kMaxTables = 20;
  // RocksDB stops no writes then, and on a tight disk the compaction may be waiting for a transfer to end.
  if (db.GetOptions().disable_auto_compactions) return false;
  std::string tables;
  return db.GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &tables) &&
         std::stoi(tables) >= kMaxTables;
}

// A batch that grows copies all that it has.
size_t ExpectedChangeBytes(const StateChange& change) {
  constexpr size_t kAppliedBytes = 256, kRowBytes = 32;
  size_t bytes = kAppliedBytes;
  for (const KeyWrite& write : change.writes) {
    bytes += kRowBytes + write.key.size() + (write.value.has_value() ? write.value->size() : 0);
  }
  for (const AnswersRow& answers : change.answers) bytes += kRowBytes + answers.row.size();
  return bytes;
}

// An import only adds rows, so it has nothing to delete.
class ImportWriter final : public RowWriter {
 public:
  using Rows = std::vector<std::pair<std::string, std::string>>;

  void PutParts(std::string_view key, std::string_view header, std::string_view body) override {
    rows_.emplace_back(key, header).second.append(body);
  }
  void Delete(std::string_view) override {}
  void DeleteRange(std::string_view, std::string_view) override {}
  const Rows& Sorted() {
    if (!std::ranges::is_sorted(rows_)) std::ranges::sort(rows_);
    return rows_;
  }

 private:
  Rows rows_;
};

// The states that have rows of any of these kinds, ascending.
absl::StatusOr<std::vector<StateId>> StatesWith(rocksdb::DB& db, const std::vector<char>& kinds) {
  std::set<StateId> states;
  for (const char kind : kinds) {
    for (StateId state;; ++state) {
      const CheckedScan scan(db, StateKey(kind, state), std::string(1, static_cast<char>(kind + 1)), kHousekeepingScan);
      if (!scan.status().ok()) return scan.status();
      if (!scan.Valid()) break;
      state = StateId(ReadBigEndian(scan.key().substr(1, kStateBytes)));
      states.insert(state);
    }
  }
  return std::vector<StateId>(states.begin(), states.end());
}

// No state from this one on has records. If that cannot be found out, any state may have some.
StateId FirstEmptyState(rocksdb::DB& db, const std::vector<char>& kinds) {
  const absl::StatusOr<std::vector<StateId>> states = StatesWith(db, kinds);
  if (!states.ok()) return StateId(UINT64_MAX);
  return states->empty() ? StateId() : states->back() + 1;
}

}  // namespace

absl::StatusOr<std::unique_ptr<RocksDbStateStore>> RocksDbStateStore::Open(const std::string& directory,
                                                                           rocksdb::Env* env, const std::string& owner,
                                                                           OpenMode mode, const StorageBudget& budget) {
  const auto cache = std::make_shared<CacheBudget>(budget.block_cache_bytes);
  const auto damage = std::make_shared<CompactionDamage>();
  rocksdb::Options options = MakeOptions(env, cache);
  SetBudget(budget, options);
  options.listeners.push_back(damage);
  // Most states of a store that was given up may still be readable.
  if (mode != OpenMode::kReadOnly) {
    if (absl::Status usable = CheckNote(*options.env, directory); !usable.ok()) return usable;
    RemoveImports(*options.env, directory);
  }
  absl::StatusOr<std::unique_ptr<rocksdb::DB>> db = OpenRocksDb(options, directory, mode);
  if (!db.ok()) return db.status();
  cache->Resize(**db);
  if (absl::Status own = CheckOwner(**db, directory, owner, WithoutLog()); !own.ok()) return own;
  return std::unique_ptr<RocksDbStateStore>(new RocksDbStateStore(directory, *std::move(db), damage, budget));
}

RocksDbStateStore::RocksDbStateStore(std::string directory, std::unique_ptr<rocksdb::DB> db,
                                     std::shared_ptr<CompactionDamage> damage, const StorageBudget& budget)
    : directory_(std::move(directory)),
      db_(std::move(db)),
      damage_(std::move(damage)),
      layouts_(*db_),
      key_counter_(*db_, FirstEmptyState(*db_, {kOrdered, kData})),
      actor_row_counter_(*db_, FirstEmptyState(*db_, {kSystem}), SystemKind::kActor),
      etcd_row_counter_(*db_, FirstEmptyState(*db_, {kSystem}), SystemKind::kEtcd),
      record_cache_(budget.row_cache_bytes) {
  if (!budget.concurrent_state_writes) serial_writer_.emplace(BusyTime::kStateWriter, "0");
}

RocksDbStateStore::~RocksDbStateStore() {
  const rocksdb::Status closed = db_->Close();
  LOG_IF(WARNING, !closed.ok()) << "closing " << directory_ << ": " << closed.ToString();
}

bool RocksDbStateStore::MayHaveSoleReplica() {
  const absl::StatusOr<std::vector<StateId>> states = StatesWith(*db_, {kApplied});
  return !states.ok() || std::any_of(states->begin(), states->end(), [this](StateId state) {
    const absl::StatusOr<std::optional<AppliedPoint>> applied = Applied(state);
    return !applied.ok() || (applied->has_value() && (**applied).point.configuration.voters.size() == 1);
  });
}

absl::Status RocksDbStateStore::CheckWritable() {
  // An ingestion holds up all writes until it has synced the manifest, even those with no_slowdown.
  if (ingestions_ > 0) return absl::UnavailableError("a Raft snapshot is being ingested");
  const rocksdb::Status damage = damage_->status();
  if (damage.ok() || tolerates_damage_) return absl::OkStatus();
  // With this error the node replaces the whole store from other replicas.
  if (!MayHaveSoleReplica()) return ToStatus(damage, "compact", directory_);
  // Nothing can replace a sole replica, so its intact keys stay available. Compactions would fail again and again.
  tolerates_damage_ = true;
  // The space reclaimer may enable them again, so writes must not wait for them either.
  const rocksdb::Status configured = db_->SetOptions({{"disable_auto_compactions", "true"},
                                                      {"level0_slowdown_writes_trigger", "1000000"},
                                                      {"level0_stop_writes_trigger", "1000000"},
                                                      {"soft_pending_compaction_bytes_limit", "0"},
                                                      {"hard_pending_compaction_bytes_limit", "0"}});
  return ToStatus(configured, "configure", directory_);
}

absl::StatusOr<RowLayout> RocksDbStateStore::LayoutFor(StateId state, const StateChange& change) {
  return change.layout.has_value() ? *change.layout : layouts_.Get(state);
}

void RocksDbStateStore::OnWritten(StateId state, const StateChange& change) {
  record_cache_.OnWritten(state, change);
  sparse_prefixes_.Record(state, change);
  key_counter_.Record(state, change);
  actor_row_counter_.Record(state, change);
  etcd_row_counter_.Record(state, change);
  if (!change.layout.has_value()) return;
  layouts_.Set(state, *change.layout);
  // The old rows are compacted while the conversion goes on, so that it needs little space however large the state is.
  if (change.replaces.has_value() && change.layout != RowLayout()) {
    const std::string begin = StateKey(kData, state);
    dropped_.Add({begin, begin + change.layout->boundary(), db_->GetLatestSequenceNumber()});
  }
}

rocksdb::Status RocksDbStateStore::WriteRows(rocksdb::WriteBatch& batch) {
  rocksdb::WriteOptions options = WithoutLog();
  if (serial_writer_.has_value()) {
    const BusyTime::Scope busy(*serial_writer_);
    return db_->Write(options, &batch);
  }
  // The rows are sorted, so a concurrent insert should search on from the previous one, as a lone writer does. But
  // RocksDB would use that place in its list of deleted ranges too.
  options.memtable_insert_hint_per_batch = !batch.HasDeleteRange();
  return db_->Write(options, &batch);
}

absl::Status RocksDbStateStore::Apply(StateId state, const StateChange& change) {
  if (absl::Status writable = CheckWritable(); !writable.ok()) return writable;
  const absl::StatusOr<RowLayout> layout = LayoutFor(state, change);
  if (!layout.ok()) return layout.status();
  BatchWriter writer(ExpectedChangeBytes(change));
  if (change.replaces.has_value()) DeleteBetween(state, change.replaces->first, change.replaces->second, writer);
  for (const RowType& type : RowTypes()) type.write(state, *layout, change, writer);
  const rocksdb::Status written = WriteRows(*writer.batch());
  if (!written.ok()) return ToStatus(written, "write to", directory_);
  OnWritten(state, change);
  sizes_.Record(state, change);
  if (!change.frees_space) return absl::OkStatus();
  for (const auto& [kind, end] : change.drop_system_rows_before) {
    dropped_.Add({SystemKey(state, kind, ""), SystemKey(state, kind, end), db_->GetLatestSequenceNumber()});
  }
  return absl::OkStatus();
}

absl::Status RocksDbStateStore::WriteTable(const std::string& path,
                                           const std::vector<std::pair<std::string, std::string>>& rows) const {
  const rocksdb::Options options = db_->GetOptions();
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(options), options);
  rocksdb::Status status = writer.Open(path);
  for (size_t i = 0; i < rows.size() && status.ok(); ++i) status = writer.Put(rows[i].first, rows[i].second);
  if (status.ok()) status = writer.Finish();
  return ToStatus(status, "write", path);
}

absl::Status RocksDbStateStore::Import(StateId state, const StateChange& change) {
  // A damaged store is not compacted any more, and has no limit on level 0.
  if (!tolerates_damage_ && IsLevel0Crowded(*db_)) return absl::UnavailableError("compaction is behind");
  const absl::StatusOr<RowLayout> layout = LayoutFor(state, change);
  if (!layout.ok()) return layout.status();
  // Each kind of rows has a table of its own, so that none lies across the rows of other states.
  absl::Status status;
  std::vector<std::string> paths;
  for (const RowType& type : RowTypes()) {
    ImportWriter writer;
    type.write(state, *layout, change, writer);
    const ImportWriter::Rows& rows = writer.Sorted();
    if (rows.empty()) continue;
    paths.push_back(absl::StrCat(directory_, kImport, state.value(), "-", std::string(1, type.kind), ".sst"));
    if (status.ok()) status = WriteTable(paths.back(), rows);
  }
  if (paths.empty()) return absl::OkStatus();
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;  // it would be written into the files, for releases of RocksDB long ago
  if (status.ok()) {
    ++ingestions_;
    status = ToStatus(db_->IngestExternalFile(paths, options), "import files into", directory_);
    --ingestions_;
  }
  if (status.ok()) {
    OnWritten(state, change);
  } else {
    status = AbortedIfTruncated(status, *db_);
    for (const std::string& path : paths) (void)db_->GetEnv()->DeleteFile(path);
  }
  return status;
}

absl::StatusOr<StateReading> RocksDbStateStore::Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) {
  rocksdb::ReadOptions options = OptionsFor(from);
  absl::StatusOr<RowLayout> layout = layouts_.Get(state);
  if (!layout.ok()) return layout.status();
  // A read that may wait runs beside the writes of the state's replica, and must not see the half of them.
  std::optional<rocksdb::ManagedSnapshot> snapshot;
  if (from == ReadFrom::kDisk) options.snapshot = snapshot.emplace(db_.get()).snapshot();
  StateReading reading{.records = std::vector<std::optional<Record>>(keys.size())};
  if (from == ReadFrom::kDisk) {
    // The conversion may have gone on meanwhile.
    if (!layout->ordered()) layout = layouts_.Read(state, options);
    if (!layout.ok()) return layout.status();
    const absl::StatusOr<std::optional<AppliedPoint>> applied = ReadApplied(state, options);
    if (!applied.ok()) return applied.status();
    if (applied->has_value()) {
      reading.revision = (**applied).revision;
      reading.clock = (**applied).clock;
    }
  }
  rocksdb::PinnableSlice row;
  for (size_t i = 0; i < keys.size(); ++i) {
    const auto& [kind, name] = keys[i];
    // The cache knows no snapshots.
    const bool cacheable = from == ReadFrom::kMemory && kind == SystemKind::kNone;
    if (cacheable) reading.records[i] = record_cache_.Find(state, name);
    if (reading.records[i].has_value()) continue;
    const RecordCache::Ticket ticket = cacheable ? record_cache_.BeginRead(state) : RecordCache::Ticket();
    row.Reset();
    const std::string key = kind == SystemKind::kNone ? DataKey(state, *layout, name) : SystemKey(state, kind, name);
    const rocksdb::Status found = db_->Get(options, db_->DefaultColumnFamily(), key, &row);
    if (found.IsNotFound()) continue;
    if (!found.ok()) return ToStatus(found, "read", directory_);
    // RocksDB 7.8 answers so when the key may be in a file that it has not opened yet.
    if (from == ReadFrom::kMemory && row.empty()) return absl::UnavailableError("the key is not in memory");
    absl::StatusOr<Record> record = DecodeRecord(View(row), /*with_value=*/true);
    if (!record.ok()) return record.status();
    if (cacheable) record_cache_.Add(state, ticket, name, *record);
    reading.records[i] = *std::move(record);
  }
  return reading;
}

absl::StatusOr<std::optional<AppliedPoint>> RocksDbStateStore::ReadApplied(StateId state,
                                                                           const rocksdb::ReadOptions& options) {
  std::string row;
  const rocksdb::Status found = db_->Get(options, StateKey(kApplied, state), &row);
  if (found.IsNotFound()) return std::nullopt;
  if (!found.ok()) return ToStatus(found, "read", directory_);
  if (options.read_tier == rocksdb::kBlockCacheTier && row.empty()) {
    return absl::UnavailableError("the applied point is not in memory");
  }
  absl::StatusOr<AppliedPoint> applied = DecodeApplied(row);
  if (!applied.ok()) return applied.status();
  return *std::move(applied);
}

absl::StatusOr<std::unique_ptr<StateView>> RocksDbStateStore::MakeView(std::shared_ptr<ViewSnapshot> snapshot,
                                                                       StateId state, bool ordered) {
  absl::StatusOr<std::optional<AppliedPoint>> applied = ReadApplied(state, snapshot->options());
  if (!applied.ok()) return applied.status();
  absl::StatusOr<RowLayout> layout = ordered ? RowLayout::Ordered() : layouts_.Read(state, snapshot->options());
  if (!layout.ok()) return layout.status();
  return std::make_unique<RocksDbStateView>(std::move(snapshot), state, std::move(*applied).value_or(AppliedPoint()),
                                            *std::move(layout), sparse_prefixes_);
}

absl::StatusOr<std::unique_ptr<StateView>> RocksDbStateStore::OpenView(StateId state) {
  const bool ordered = IsOrdered(state);
  return MakeView(std::make_shared<ViewSnapshot>(*db_, slow_ranges_, /*keeps_cursor=*/false), state, ordered);
}

absl::StatusOr<std::vector<std::unique_ptr<StateView>>> RocksDbStateStore::OpenViews(
    const std::vector<StateId>& states) {
  const bool ordered = std::ranges::all_of(states, [this](StateId state) { return IsOrdered(state); });
  const auto snapshot = std::make_shared<ViewSnapshot>(*db_, slow_ranges_, /*keeps_cursor=*/true);
  std::vector<std::unique_ptr<StateView>> views;
  for (const StateId state : states) {
    absl::StatusOr<std::unique_ptr<StateView>> view = MakeView(snapshot, state, ordered);
    if (!view.ok()) return view.status();
    views.push_back(*std::move(view));
  }
  return views;
}

absl::StatusOr<std::vector<AnswersRow>> RocksDbStateStore::Answers(StateId state) {
  std::vector<AnswersRow> rows;
  CheckedScan scan(*db_, StateKey(kAnswers, state), StateKey(kAnswers, state + 1));
  for (; scan.Valid(); scan.Next()) rows.push_back({IndexOfAnswers(scan.key()), std::string(scan.value())});
  if (!scan.status().ok()) return scan.status();
  return rows;
}

absl::StatusOr<std::vector<Expiry>> RocksDbStateStore::ExpiriesBetween(StateId state, uint64_t from, uint64_t last,
                                                                       size_t most) {
  std::vector<Expiry> found;
  std::string end = last == UINT64_MAX ? StateKey(kExpiry, state + 1) : ExpiryKey(state, last + 1, "");
  CheckedScan scan(*db_, ExpiryKey(state, from, ""), std::move(end), {.slow_ranges = &slow_ranges_});
  for (; scan.Valid() && found.size() < most; scan.Next()) found.push_back(DecodeExpiry(scan.key()));
  if (!scan.status().ok()) return scan.status();
  return found;
}

absl::StatusOr<std::optional<AppliedPoint>> RocksDbStateStore::Applied(StateId state) {
  // A replica begins with this call, so its later ones find the layout in memory.
  if (const absl::StatusOr<RowLayout> layout = layouts_.Get(state); !layout.ok()) return layout.status();
  return ReadApplied(state, {});
}

absl::StatusOr<std::optional<AppliedPoint>> RocksDbStateStore::Flushed(StateId state) {
  rocksdb::ReadOptions options;
  // Writes without a log make this tier skip what is only in memory.
  options.read_tier = rocksdb::kPersistedTier;
  return ReadApplied(state, options);
}

absl::Status RocksDbStateStore::Flush() { return ToStatus(db_->Flush(rocksdb::FlushOptions()), "flush", directory_); }

absl::StatusOr<std::vector<StateId>> RocksDbStateStore::States() {
  std::vector<char> kinds;
  for (const RowType& type : RowTypes()) kinds.push_back(type.kind);
  return StatesWith(*db_, kinds);
}

absl::Status RocksDbStateStore::Drop(StateId state) {
  BatchWriter writer;
  DeleteState(state, writer);
  // A start does not retry, and neither does the drop of an outdated state.
  rocksdb::Status written = db_->Write(WithoutLog(), writer.batch());
  for (int retry = 0; written.IsIncomplete() && retry < kDropRetries; ++retry) {
    if (absl::Status writable = CheckWritable(); absl::IsDataLoss(writable)) return writable;
    db_->GetEnv()->SleepForMicroseconds(kDropRetryMicros);
    written = db_->Write(WithoutLog(), writer.batch());
  }
  if (!written.ok()) return ToStatus(written, "write to", directory_);
  record_cache_.Forget(state);
  sparse_prefixes_.Forget(state);
  key_counter_.Forget(state);
  actor_row_counter_.Forget(state);
  etcd_row_counter_.Forget(state);
  layouts_.Forget(state);
  sizes_.Forget(state);
  dropped_tables_.Add(state);
  dropped_tables_.DeleteUnread();
  for (const RowType& type : RowTypes()) {
    dropped_.Add({StateKey(type.kind, state), StateKey(type.kind, state + 1), db_->GetLatestSequenceNumber()});
  }
  return absl::OkStatus();
}

absl::Status RocksDbStateStore::CheckFiles() { return ToStatus(db_->VerifyChecksum(), "verify", directory_); }

// Fails with kAborted if a table was truncated, since the other nodes may have lost theirs too.
absl::Status RocksDbStateStore::GiveUp() {
  const absl::Status cause = AbortedIfTruncated(absl::DataLossError("a table is damaged"), *db_);
  return absl::IsAborted(cause) ? cause : LeaveNote(*db_->GetEnv(), directory_);
}

EngineCounts RocksDbStateStore::counts() const {
  EngineCounts counts = CountsOf(*db_);
  counts.emplace_back("row_cache_hits", record_cache_.hits());
  return counts;
}

std::map<StateId, StateSize> RocksDbStateStore::Sizes(const std::vector<StateId>& states) {
  std::map<StateId, StateSize> sizes;
  for (const auto& [state, parts] : sizes_.Measure(states)) {
    // A few keys that are overwritten often take far less in a new replica than in these tables.
    const uint64_t keys = std::min(parts.keys, key_counter_.ExactBytes(state).value_or(parts.keys));
    sizes[state] = {.bytes = keys + parts.history + parts.notes + parts.other,
                    .history_bytes = parts.history + parts.notes};
  }
  return sizes;
}

absl::StatusOr<StateStats> RocksDbStateStore::Stats(const std::vector<StateId>& states) {
  if (const rocksdb::Status damage = damage_->status(); !damage.ok()) return ToStatus(damage, "compact", directory_);
  absl::StatusOr<StateStats> stats = key_counter_.Count(states, kStatsScanTime);
  if (!stats.ok()) return stats;
  for (KeyCounter* counter : {&actor_row_counter_, &etcd_row_counter_}) {
    const absl::StatusOr<StateStats> rows = counter->Count(states, kStatsScanTime / 3);
    if (!rows.ok()) return rows.status();
    stats->approximate_bytes += rows->approximate_bytes;
    stats->actor_bytes += rows->actor_bytes;
  }
  return stats;
}

}  // namespace troupe
