// The contract of LogStore, for each implementation, against a model that keeps every entry in a map.
#include "kvstore/storage/log_store.h"

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/memory/memory_log_store.h"
#include "kvstore/storage/rocksdb/rocksdb_log_store.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {
namespace {

using raft::LogIndex;
using raft::ReplicaId;
using raft::Term;

enum class Kind { kMemory, kRocksDb };

raft::EntryPtr Entry(uint64_t index, uint64_t term, std::string data = "x") {
  return std::make_shared<raft::Entry>(
      raft::Entry{.index = LogIndex(index), .term = Term(term), .data = std::move(data)});
}

Copy NewCopy(uint64_t replica, uint64_t state, uint64_t index = 0, uint64_t term = 0) {
  return {ReplicaId(replica), StateId(state), {LogIndex(index), Term(term), {.voters = {ReplicaId(replica)}}}};
}

class LogStoreTest : public testing::TestWithParam<Kind> {
 protected:
  LogStoreTest() { Open(); }

  void Open() {
    store_.reset();
    if (GetParam() == Kind::kMemory) {
      store_ = std::make_unique<MemoryLogStore>(memory_);
      return;
    }
    auto opened = RocksDbLogStore::Open("/log", env_.get());
    ASSERT_TRUE(opened.ok()) << opened.status();
    store_ = *std::move(opened);
  }

  // The store's process ends, and the power stays on.
  void Reopen() {
    if (GetParam() == Kind::kMemory) memory_->Sync();
    Open();
  }

  // The power fails. Any part of what was not synced may be lost.
  void Crash(Random& random) {
    memory_->Crash(random.Below(memory_->unsynced() + 1));
    disk_->CutPower();
    store_.reset();
    disk_ = disk_->AfterCrash(random);
    env_ = MachineWith(disk_);
    Open();
  }

  void Write(const LogWrite& write, bool sync = true) {
    const absl::Status written = store_->Write({&write}, sync);
    ASSERT_TRUE(written.ok()) << written;
  }

  // The log as "1/t1 2/t1", after the point from which it begins.
  std::string Log(ShardId shard) {
    absl::StatusOr<StoredLog> log = store_->Load(shard);
    if (!log.ok()) return log.status().ToString();
    std::string text = absl::StrCat("after ", log->copy.start.index.value(), ":");
    for (const raft::EntryPtr& entry : log->entries) {
      absl::StrAppend(&text, " ", entry->index.value(), "/t", entry->term.value());
    }
    return text;
  }

  std::shared_ptr<MemoryLogDisk> memory_ = std::make_shared<MemoryLogDisk>();
  std::shared_ptr<ForgetfulFileSystem> disk_ = std::make_shared<ForgetfulFileSystem>();
  std::unique_ptr<rocksdb::Env> env_ = MachineWith(disk_);
  std::unique_ptr<LogStore> store_;
};

TEST_P(LogStoreTest, KeepsACopyWithItsHardStateAndEntries) {
  const raft::HardState hard_state{Term(3), ReplicaId(7), LogIndex(1)};
  auto change = std::make_shared<raft::Entry>(raft::Entry{.index = LogIndex(2),
                                                          .term = Term(3),
                                                          .kind = raft::EntryKind::kConfiguration,
                                                          .configuration = {{ReplicaId(7)}, {ReplicaId(9)}}});
  Write({.shard = 5,
         .begin = NewCopy(7, 1),
         .hard_state = hard_state,
         .append = {Entry(1, 3, std::string("a\0b", 3)), change}});
  Reopen();
  EXPECT_THAT(store_->Copies(), testing::ElementsAre(testing::Pair(5, NewCopy(7, 1))));
  const absl::StatusOr<StoredLog> log = store_->Load(5);
  ASSERT_TRUE(log.ok()) << log.status();
  EXPECT_EQ(log->hard_state, hard_state);
  ASSERT_EQ(log->entries.size(), 2);
  EXPECT_EQ(log->entries[0]->data, std::string("a\0b", 3));
  EXPECT_EQ(log->entries[1]->kind, raft::EntryKind::kConfiguration);
  EXPECT_EQ(log->entries[1]->configuration, change->configuration);
}

// Without this, a start would find entries of an old term behind those of a new one.
TEST_P(LogStoreTest, EntriesReplaceTheWholeEndOfTheLog) {
  Write({.begin = NewCopy(1, 1), .hard_state = raft::HardState(), .append = {Entry(1, 1), Entry(2, 1), Entry(3, 1)}});
  Write({.append = {Entry(2, 2)}});
  EXPECT_EQ(Log(0), "after 0: 1/t1 2/t2");
  Reopen();
  EXPECT_EQ(Log(0), "after 0: 1/t1 2/t2");
}

TEST_P(LogStoreTest, ACompactedLogBeginsLater) {
  Write({.begin = NewCopy(1, 1), .hard_state = raft::HardState(), .append = {Entry(1, 1), Entry(2, 1), Entry(3, 1)}});
  Write({.compact = raft::LogPoint{LogIndex(2), Term(1), {}}});
  Write({.compact = raft::LogPoint{LogIndex(1), Term(1), {}}});
  Reopen();
  EXPECT_EQ(Log(0), "after 2: 3/t1");
}

TEST_P(LogStoreTest, ANewCopyForgetsTheLogOfTheOldOne) {
  Write({.begin = NewCopy(1, 1), .hard_state = raft::HardState(), .append = {Entry(1, 1), Entry(2, 1), Entry(3, 1)}});
  Write({.begin = NewCopy(1, 2, 2, 2), .hard_state = raft::HardState{Term(2)}, .append = {Entry(3, 2)}});
  Reopen();
  EXPECT_EQ(Log(0), "after 2: 3/t2");
  EXPECT_EQ(store_->Copies().at(0).state, StateId(2));
}

TEST_P(LogStoreTest, TheNumberOfAStateIsNeverForgotten) {
  EXPECT_EQ(store_->highest_state(), StateId(0));
  Write({.take_state = StateId(7)});
  Write({.take_state = StateId(3)});
  Reopen();
  EXPECT_EQ(store_->highest_state(), StateId(7));
}

// This is what LogWriter::Probe writes.
TEST_P(LogStoreTest, TakingStateZeroChangesNothing) {
  Write({.shard = 0, .begin = NewCopy(7, 1), .hard_state = raft::HardState(), .append = {Entry(1, 1)}});
  const std::string before = Log(0);
  Write({.take_state = StateId()});
  Reopen();
  EXPECT_EQ(Log(0), before);
  EXPECT_THAT(store_->Copies(), testing::ElementsAre(testing::Pair(0, NewCopy(7, 1))));
  EXPECT_THAT(store_->Unfinished(), testing::IsEmpty());
}

// The model: all that a log may hold, by index.
struct Model {
  uint64_t start = 0;
  raft::HardState hard_state;
  std::map<uint64_t, uint64_t> terms;

  uint64_t last() const { return terms.empty() ? start : terms.rbegin()->first; }
  std::string Text() const {
    std::string text = absl::StrCat("after ", start, ":");
    for (const auto& [index, term] : terms) absl::StrAppend(&text, " ", index, "/t", term);
    return text;
  }
};

TEST_P(LogStoreTest, AnyCourseOfWritesGivesTheModelsLogs) {
  Random random(1);
  std::map<ShardId, Model> models;
  for (ShardId shard : {0, 1, 300}) {
    Write({.shard = shard, .begin = NewCopy(1, shard), .hard_state = raft::HardState()});
    models[shard];
  }
  for (int step = 1; step <= 2000; ++step) {
    auto& [shard, model] = *std::next(models.begin(), static_cast<std::ptrdiff_t>(random.Below(3)));
    LogWrite write{.shard = shard};
    const uint64_t term = static_cast<uint64_t>(step);
    switch (random.Below(10)) {
      case 0: {
        const uint64_t to = model.start + random.Below(model.last() - model.start + 1);
        write.compact = raft::LogPoint{LogIndex(to), Term(1), {}};
        model.start = to;
        model.terms.erase(model.terms.begin(), model.terms.upper_bound(to));
        break;
      }
      case 1:
        model = {.start = model.last() + random.Below(5), .hard_state = {Term(term)}};
        write.begin = NewCopy(1, term, model.start, term);
        write.hard_state = model.hard_state;
        break;
      case 2:
        write.hard_state = model.hard_state = {Term(term), ReplicaId(random.Below(3)), LogIndex(model.start)};
        break;
      default: {
        const uint64_t first =
            random.Below(3) > 0 ? model.last() + 1 : model.start + 1 + random.Below(model.last() - model.start + 1);
        model.terms.erase(model.terms.lower_bound(first), model.terms.end());
        for (uint64_t index = first, end = first + 1 + random.Below(4); index < end; ++index) {
          write.append.push_back(Entry(index, term));
          model.terms[index] = term;
        }
      }
    }
    Write(write, /*sync=*/random.Below(2) == 0);
    if (random.Below(100) == 0) Reopen();
    ASSERT_EQ(Log(shard), model.Text()) << "shard " << shard << " after step " << step;
    ASSERT_EQ(store_->Load(shard)->hard_state, model.hard_state) << "shard " << shard << " after step " << step;
  }
}

TEST_P(LogStoreTest, ErasingLeavesOnlyATombstoneWhichOutlivesTheNextReplica) {
  for (const ShardId shard : {4, 5, 6}) {
    Write({.shard = shard,
           .begin = NewCopy(7, shard),
           .hard_state = raft::HardState(),
           .append = {Entry(1, 1), Entry(2, 1)}});
  }
  Write({.shard = 5, .take_state = StateId(9)});
  Write({.shard = 5, .erase = true});
  for (int run = 0; run < 2; ++run, Reopen()) {
    EXPECT_THAT(store_->Copies(), testing::ElementsAre(testing::Key(4), testing::Key(6)));
    EXPECT_THAT(store_->Tombstones(), testing::ElementsAre(testing::Pair(5, ReplicaId(7))));
    EXPECT_THAT(store_->Unfinished(), testing::IsEmpty());
    EXPECT_EQ(store_->highest_state(), StateId(9));
    for (const ShardId neighbour : {4, 6}) EXPECT_EQ(Log(neighbour), "after 0: 1/t1 2/t1");
  }
  Write({.shard = 5, .begin = NewCopy(8, 10), .hard_state = raft::HardState()});
  Reopen();
  EXPECT_EQ(Log(5), "after 0:");
  EXPECT_EQ(store_->Tombstones().at(5), ReplicaId(7));
  Write({.shard = 5, .erase = true});
  Reopen();
  EXPECT_EQ(store_->Tombstones().at(5), ReplicaId(8));
}

TEST_P(LogStoreTest, TheLastSavedMapIsKeptAndBelongsToNoShard) {
  EXPECT_EQ(store_->SavedMap(), "");
  Write({.shard = kMapShard, .cluster_map = "first"});
  EXPECT_THAT(store_->Copies(), testing::IsEmpty());
  Write({.shard = kMapShard, .begin = NewCopy(7, 1), .hard_state = raft::HardState()});
  Write({.shard = kMapShard, .cluster_map = "second"});
  Write({.shard = kMapShard, .erase = true});
  EXPECT_EQ(store_->SavedMap(), "second");
  Reopen();
  EXPECT_EQ(store_->SavedMap(), "second");
}

TEST_P(LogStoreTest, ACrashLeavesEitherTheReplicaOrItsTombstone) {
  Random random(1);
  int lost = 0;
  for (ShardId shard = 0; shard < 20; ++shard) {
    const std::string former_map = store_->SavedMap(), map = absl::StrCat("map ", shard);
    Write({.shard = shard, .begin = NewCopy(7, 1), .hard_state = raft::HardState(), .append = {Entry(1, 1)}});
    const LogWrite erase{.shard = shard, .erase = true}, save{.cluster_map = map};
    const bool sync = shard % 2 == 0;
    ASSERT_TRUE(store_->Write({&erase, &save}, sync).ok());
    Crash(random);
    const bool erased = store_->Tombstones().contains(shard);
    EXPECT_TRUE(erased || !sync);
    ASSERT_NE(store_->Copies().contains(shard), erased);
    EXPECT_EQ(store_->SavedMap(), erased ? map : former_map);
    if (erased) continue;
    EXPECT_EQ(Log(shard), "after 0: 1/t1");
    ++lost;
  }
  EXPECT_GT(lost, 0);
}

TEST_P(LogStoreTest, EntriesOfAnyLengthAreReadBack) {
  LogWrite write{.begin = NewCopy(7, 1), .hard_state = raft::HardState()};
  for (const size_t bytes : {0, 1, 127, 128, 16383, 16384}) {
    write.append.push_back(Entry(write.append.size() + 1, 1, std::string(bytes, 'x')));
  }
  Write(write);
  Reopen();
  const StoredLog log = store_->Load(0).value();
  ASSERT_EQ(log.entries.size(), write.append.size());
  for (size_t i = 0; i < log.entries.size(); ++i) EXPECT_EQ(log.entries[i]->data, write.append[i]->data);
}

TEST(RocksDbLogStoreTest, TruncatedEntriesAreNotWrittenToTables) {
  constexpr size_t kEntryBytes = 600 << 10;
  const auto env = MachineWith(std::make_shared<ForgetfulFileSystem>());
  const auto store =
      RocksDbLogStore::Open("/log", env.get(), "", OpenMode::kNormal, {.log_memtable_bytes = 1 << 20}).value();
  const auto write = [&](const LogWrite& change) { ASSERT_TRUE(store->Write({&change}, /*sync=*/true).ok()); };
  write({.begin = NewCopy(7, 1), .hard_state = raft::HardState()});
  for (const uint64_t index : {1, 3}) {
    write({.append = {Entry(index, 1, std::string(kEntryBytes, 'x'))}});
    write({.compact = NewCopy(7, 1, index, 1).start});
    write({.append = {Entry(index + 1, 1)}});
    // Pausing waits for the flush.
    ASSERT_TRUE(store->db().PauseBackgroundWork().ok() && store->db().ContinueBackgroundWork().ok());
    EXPECT_LT(store->pending_bytes(), kEntryBytes);
    EXPECT_EQ(store->Load(0)->entries.size(), 1);
  }
  EXPECT_THAT(store->counts(), testing::Contains(testing::Pair("flush_bytes_written", testing::Lt(kEntryBytes))));
}

INSTANTIATE_TEST_SUITE_P(Stores, LogStoreTest, testing::Values(Kind::kMemory, Kind::kRocksDb),
                         [](const auto& info) { return info.param == Kind::kMemory ? "Memory" : "RocksDb"; });

}  // namespace
}  // namespace troupe
