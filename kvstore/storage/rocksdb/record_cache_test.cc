#include "kvstore/storage/rocksdb/record_cache.h"

#include <map>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/testing/stores_fixture.h"

namespace troupe {
namespace {

class RecordCacheTest : public testing::Test {
 protected:
  static constexpr StateId kState{1};
  static constexpr size_t kBytes = 64 << 10;

  void Add(const std::string& key, const Record& record) { cache_.Add(kState, cache_.BeginRead(kState), key, record); }

  RecordCache cache_{kBytes};
};

TEST_F(RecordCacheTest, WritesUpdateOnlyTheRecordsThatWereRead) {
  for (const char* key : {"changed", "deleted", "grown"}) Add(key, {"old", 1});
  cache_.OnWritten(kState, {.writes = {{"changed", "first", 2},
                                       {"changed", "second", 3, 99},
                                       {.key = "changed", .value = "row", .revision = 4, .kind = SystemKind::kAuth},
                                       {"deleted", std::nullopt, 5},
                                       {"grown", std::string(RecordCache::kBucketBytes, 'x'), 6},
                                       {"unread", "new", 7}}});
  EXPECT_EQ(cache_.Find(kState, "changed"), (Record{"second", 3, 99}));
  for (const char* key : {"deleted", "grown", "unread"}) EXPECT_EQ(cache_.Find(kState, key), std::nullopt) << key;
  EXPECT_EQ(cache_.Find(kState + 1, "changed"), std::nullopt);
  EXPECT_EQ(cache_.hits(), 1u);
}

TEST_F(RecordCacheTest, ARecordThatWasReadBeforeAWriteOrADropIsNotAdded) {
  RecordCache::Ticket ticket = cache_.BeginRead(kState);
  cache_.OnWritten(kState, {.writes = {{"key", "new", 2}}});
  cache_.Add(kState, ticket, "key", {"old", 1});
  EXPECT_EQ(cache_.Find(kState, "key"), std::nullopt);

  ticket = cache_.BeginRead(kState);
  cache_.Forget(kState);
  cache_.Add(kState, ticket, "key", {"new", 2});
  EXPECT_EQ(cache_.Find(kState, "key"), std::nullopt);
}

TEST_F(RecordCacheTest, NewRecordsEvictOldOnesWithinTheBudget) {
  constexpr int kKeys = 10'000;
  const Record record{std::string(100, 'x'), 1};
  for (int i = 0; i < kKeys; ++i) {
    Add(absl::StrCat(i), record);
    ASSERT_EQ(cache_.Find(kState, absl::StrCat(i)), record);
  }
  size_t cached_bytes = 0;
  for (int i = 0; i < kKeys; ++i) cached_bytes += cache_.Find(kState, absl::StrCat(i)).value_or(Record()).value.size();
  EXPECT_GT(cached_bytes, kBytes / 4);
  EXPECT_LT(cached_bytes, kBytes);
}

using CachedReadsTest = StoresFixture;

// A read from the disk bypasses the cache.
TEST_F(CachedReadsTest, AgreeWithTheStoreThroughWritesReplacementsAndDrops) {
  for (uint64_t step = 1; step <= 5000; ++step) {
    const StateId state(1 + random_.Below(2));
    const std::string key = absl::StrCat("key", random_.Below(8));
    StateChange change{.applied = At(step), .deferrable = random_.PerMille(300)};
    if (random_.PerMille(10)) {
      ASSERT_EQ(stores_.states->Drop(state), absl::OkStatus());
    } else if (random_.PerMille(10)) {
      change.replaces = {"", ""};
      Apply(change, state);
    } else if (random_.PerMille(400)) {
      KeyWrite& write = change.writes.emplace_back(KeyWrite{.key = key, .revision = step});
      if (random_.PerMille(800)) write.value = RandomBytes(random_.Below(600));
      if (random_.PerMille(200)) write.expires = step;
      Apply(change, state);
    }
    const auto cached = stores_.states->Read(state, {key}, StateStore::ReadFrom::kMemory);
    ASSERT_EQ(cached.status(), absl::OkStatus());
    ASSERT_EQ(cached->records, stores_.states->Read(state, {key}, kDisk)->records) << step;
  }
  const EngineCounts counts = stores_.states->counts();
  EXPECT_GT((std::map(counts.begin(), counts.end()).at("row_cache_hits")), 500u);
}

}  // namespace
}  // namespace troupe
