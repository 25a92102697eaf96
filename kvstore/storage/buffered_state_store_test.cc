#include "kvstore/storage/buffered_state_store.h"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gtest/gtest.h"
#include "kvstore/storage/memory/memory_state_store.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {
namespace {

using ReadFrom = StateStore::ReadFrom;
constexpr StateId kState{1};

// The change of one log entry.
StateChange Deferrable(uint64_t index, std::vector<KeyWrite> writes) {
  for (KeyWrite& write : writes) write.revision = index;
  return {
      .writes = std::move(writes),
      .applied = AppliedPoint{.point = {raft::LogIndex(index), raft::Term(1), {}}, .revision = index, .clock = index},
      .answers = {{raft::LogIndex(index), absl::StrCat(index, ";")}},
      .deferrable = true};
}

std::string JoinedAnswers(StateStore& store) {
  std::string joined;
  const std::vector<AnswersRow> rows = store.Answers(kState).value();
  for (const AnswersRow& row : rows) joined += row.row;
  return joined;
}

// Refuses writes on demand, and lets a test act in the middle of a call, as another thread could.
struct ScriptedStore final : MemoryStateStore {
  using MemoryStateStore::MemoryStateStore;
  absl::Status Apply(StateId state, const StateChange& change) override {
    if (refuses) return absl::UnavailableError("the disk is behind");
    ++writes;
    return MemoryStateStore::Apply(state, change);
  }
  absl::StatusOr<StateReading> Read(StateId state, const std::vector<RowKey>& keys, ReadFrom from) override {
    Interleave();
    return MemoryStateStore::Read(state, keys, from);
  }
  absl::StatusOr<std::vector<AnswersRow>> Answers(StateId state) override {
    Interleave();
    return MemoryStateStore::Answers(state);
  }
  absl::Status Drop(StateId state) override {
    const absl::Status dropped = MemoryStateStore::Drop(state);
    Interleave();
    return dropped;
  }
  void Interleave() {
    if (meanwhile != nullptr) std::exchange(meanwhile, nullptr)();
  }

  bool refuses = false;
  int writes = 0;
  std::function<void()> meanwhile;
};

class BufferedStateStoreTest : public testing::Test {
 protected:
  BufferedStateStoreTest() {
    auto inner = std::make_unique<ScriptedStore>(disk_);
    inner_ = inner.get();
    store_.emplace(std::move(inner), [this](absl::Duration delay) {
      waited_ += delay;
      inner_->Interleave();
    });
  }
  void Apply(const StateChange& change) { ASSERT_TRUE(store_->Apply(kState, change).ok()); }

  const std::shared_ptr<MemoryStateDisk> disk_ = std::make_shared<MemoryStateDisk>();
  ScriptedStore* inner_;
  absl::Duration waited_;
  std::optional<BufferedStateStore> store_;
};

TEST_F(BufferedStateStoreTest, ManyChangesBecomeOneWrite) {
  for (uint64_t i = 1; i <= 20; ++i) Apply(Deferrable(i, {{absl::StrCat(i % 4), "v"}}));
  EXPECT_EQ(inner_->writes, 0);
  EXPECT_EQ(store_->OpenView(kState).value()->applied().revision, 20);
  EXPECT_EQ(inner_->writes, 1);
  EXPECT_EQ(inner_->Answers(kState).value().size(), 1);
  EXPECT_EQ(inner_->Answers(kState).value().front().index, raft::LogIndex(20));
}

TEST_F(BufferedStateStoreTest, AFullBufferPassesOnTheRefusalAndKeepsWhatItHas) {
  inner_->refuses = true;
  const std::string value(1000, 'v');
  uint64_t accepted = 0;
  while (accepted < 100 && store_->Apply(kState, Deferrable(accepted + 1, {{"k", value}})).ok()) ++accepted;
  EXPECT_GT(accepted, 1);
  EXPECT_LE(accepted * value.size(), WriteBuffer::kMaxBytes);
  EXPECT_EQ(store_->Read(kState, {"k"}, ReadFrom::kDisk).value().records.at(0), (Record{value, accepted}));
  EXPECT_TRUE(absl::IsUnavailable(store_->OpenView(kState).status()));
  EXPECT_TRUE(absl::IsUnavailable(store_->OpenViews({kState}).status()));
  EXPECT_EQ(waited_, BufferedStateStore::kMaxViewDelay);
  inner_->refuses = false;
  EXPECT_EQ(store_->OpenViews({kState}).value().at(0)->applied().revision, accepted);
}

TEST_F(BufferedStateStoreTest, AViewWaitsOutAShortStall) {
  Apply(Deferrable(1, {{"k", "1"}}));
  inner_->refuses = true;
  inner_->meanwhile = [this] { inner_->refuses = false; };
  EXPECT_EQ(store_->OpenView(kState).value()->applied().revision, 1);
}

TEST_F(BufferedStateStoreTest, FlushedDoesNotCountWhatIsStillBuffered) {
  Apply(Deferrable(1, {{"k", "1"}}));
  ASSERT_TRUE(store_->Flush().ok());
  Apply(Deferrable(2, {{"k", "2"}}));
  inner_->refuses = true;
  ASSERT_TRUE(store_->Flush().ok());
  EXPECT_EQ(store_->Flushed(kState).value().value().revision, 1);
  EXPECT_EQ(store_->Applied(kState).value().value().revision, 2);
}

TEST_F(BufferedStateStoreTest, ClosingWritesTheBuffers) {
  Apply(Deferrable(1, {{"k", "1"}}));
  store_.reset();
  EXPECT_EQ(disk_->now().states.at(kState).records.at("k").value, "1");
}

TEST_F(BufferedStateStoreTest, AReadThatOverlapsADrainSeesOneMoment) {
  Apply(Deferrable(1, {{"a", "1"}}));
  inner_->meanwhile = [this] {
    Apply(Deferrable(2, {{"a", "2"}, {"b", "2"}}));
    Apply({});
  };
  const StateReading reading = store_->Read(kState, {"a", "b"}, ReadFrom::kDisk).value();
  EXPECT_EQ(reading.revision, 2);
  EXPECT_EQ(reading.records, (std::vector<std::optional<Record>>{Record{"2", 2}, Record{"2", 2}}));
}

TEST_F(BufferedStateStoreTest, AnswersThatAreDrainedMeanwhileAppearOnce) {
  Apply(Deferrable(1, {{"a", "1"}}));
  inner_->meanwhile = [this] { ASSERT_TRUE(store_->Flush().ok()); };
  EXPECT_EQ(JoinedAnswers(*store_), "1;");
}

TEST_F(BufferedStateStoreTest, TheRowsOfTransactionsAreReadWhileTheStoreRefusesWrites) {
  const auto row = [](const char* key, const std::optional<std::string>& value) {
    return KeyWrite{.key = key, .value = value, .kind = SystemKind::kTxn};
  };
  Apply(Deferrable(1, {row("kept", "1"), row("gone", "1")}));
  ASSERT_TRUE(store_->Flush().ok());
  Apply(Deferrable(2, {row("gone", std::nullopt), row("new", "2"), {"key", "2"}}));
  inner_->refuses = true;
  const std::vector<KeyRecord> rows = store_->ReadTxnRows(kState).value();
  ASSERT_EQ(rows.size(), 2);
  EXPECT_EQ(rows[0].key, "kept");
  EXPECT_EQ(rows[1].record, (Record{"2", 2}));
}

TEST_F(BufferedStateStoreTest, ADroppedStateDoesNotComeBackFromItsBuffer) {
  Apply(Deferrable(1, {{"a", "1"}}));
  inner_->meanwhile = [this] { EXPECT_TRUE(absl::IsUnavailable(store_->OpenView(kState).status())); };
  ASSERT_TRUE(store_->Drop(kState).ok());
  EXPECT_TRUE(store_->States().value().empty());
  EXPECT_EQ(store_->Applied(kState).value(), std::nullopt);
}

RowKey RandomRow(Random& random) {
  return {absl::StrCat("k", random.Below(8)), random.PerMille(300) ? SystemKind::kLease : SystemKind::kNone};
}

// Now and then it has a part that must not be deferred.
StateChange RandomChange(uint64_t index, Random& random) {
  std::vector<KeyWrite> writes(random.Below(4));
  for (KeyWrite& write : writes) {
    const RowKey row = RandomRow(random);
    write = {.key = row.key, .kind = row.kind};
    if (random.PerMille(700)) write.value = std::string(random.Below(random.PerMille(20) ? 9000 : 600), 'v');
    if (row.kind != SystemKind::kNone) continue;
    if (write.value.has_value() && random.PerMille(50)) write.expires = 1000 + random.Below(2);
    if (random.PerMille(30)) write.former_expires = 1000;
  }
  StateChange change = Deferrable(index, std::move(writes));
  if (random.PerMille(20)) change.deferrable = false;
  if (random.PerMille(20)) change.drop_answers = raft::LogIndex(index - 1);
  if (random.PerMille(20)) change.drop_expiries = {{1001, RandomRow(random).key}};
  if (random.PerMille(20)) change.drop_system_rows_before[SystemKind::kLease] = "k4";
  if (random.PerMille(10)) change.replaces = {SystemPlace(), ""};
  if (random.PerMille(10)) change.layout = RowLayout::Ordered();
  return change;
}

TEST(BufferedStateStorePropertyTest, ReadsLikeAStoreWithoutABuffer) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    MemoryStateStore model(std::make_shared<MemoryStateDisk>());
    auto scripted = std::make_unique<ScriptedStore>(std::make_shared<MemoryStateDisk>());
    ScriptedStore& inner = *scripted;
    BufferedStateStore store(std::move(scripted));
    for (uint64_t index = 1; index <= 300; ++index) {
      SCOPED_TRACE(absl::StrCat("seed ", seed, ", index ", index));
      inner.refuses = random.PerMille(100);
      const StateChange change = RandomChange(index, random);
      if (store.Apply(kState, change).ok()) {
        ASSERT_TRUE(model.Apply(kState, change).ok());
      }
      const std::vector<RowKey> keys = {RandomRow(random), RandomRow(random), RandomRow(random)};
      const ReadFrom from = random.PerMille(500) ? ReadFrom::kDisk : ReadFrom::kMemory;
      const StateReading found = store.Read(kState, keys, from).value();
      const StateReading expected = model.Read(kState, keys, from).value();
      ASSERT_EQ(found.records, expected.records);
      ASSERT_EQ(std::pair(found.revision, found.clock), std::pair(expected.revision, expected.clock));
      ASSERT_EQ(store.Applied(kState), model.Applied(kState));
      ASSERT_EQ(store.Expiries(kState, 0, 99), model.Expiries(kState, 0, 99));
      ASSERT_EQ(store.IsOrdered(kState), model.IsOrdered(kState));
      ASSERT_EQ(JoinedAnswers(store), JoinedAnswers(model));
      if (inner.refuses || !random.PerMille(50)) continue;
      if (random.PerMille(500)) {
        ASSERT_EQ(store.Stats({kState}).value().approximate_bytes, model.Stats({kState}).value().approximate_bytes);
      }
      ASSERT_EQ(HashOfPiece(store.OpenView(kState).value()->Read("", SIZE_MAX).value()),
                HashOfPiece(model.OpenView(kState).value()->Read("", SIZE_MAX).value()));
    }
  }
}

// Entry i writes key i % 64. So at any moment the keys hold the last 64 indexes, some buffered and some not.
TEST(BufferedStateStorePropertyTest, ReadersOnOtherThreadsMissNoAppliedChange) {
  constexpr uint64_t kKeys = 64, kEntries = 5000;
  const auto env = MachineWith(std::make_shared<ForgetfulFileSystem>());
  BufferedStateStore store(RocksDbStateStore::Open("/state", env.get()).value());
  std::vector<RowKey> keys;
  keys.reserve(kKeys);
  for (uint64_t i = 0; i < kKeys; ++i) keys.emplace_back(absl::StrCat(i));
  std::atomic<uint64_t> applied = 0;
  const std::jthread writer([&] {
    for (uint64_t i = 1; i <= kEntries; ++i) {
      EXPECT_TRUE(store.Apply(kState, Deferrable(i, {{keys[i % kKeys].key, std::string(300, 'v')}})).ok());
      applied = i;
    }
  });
  for (uint64_t before = 0, round = 0; before < kEntries; ++round) {
    before = applied;
    if (round % 8 == 0) {
      ASSERT_GE(store.OpenView(kState).value()->applied().revision, before);
    }
    const StateReading reading = store.Read(kState, keys, ReadFrom::kDisk).value();
    ASSERT_GE(reading.revision, before);
    for (uint64_t i = reading.revision; i > 0 && i + kKeys > reading.revision; --i) {
      ASSERT_EQ(reading.records[i % kKeys].value().version, i);
    }
  }
}

}  // namespace
}  // namespace troupe
