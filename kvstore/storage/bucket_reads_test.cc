#include "kvstore/storage/bucket_reads.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/layout_conversion.h"
#include "kvstore/storage/memory/memory_state_store.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {
namespace {

constexpr StateId kState{1};
constexpr size_t kPageSizes[] = {1, 150, 1 << 20};
// The first and the last bucket, neighbours, and one (2) that stays empty.
constexpr int kTestedBuckets[] = {0, 1, 2, 255, 256, kBuckets - 1};
constexpr size_t kKeysPerBucket = 6;

using Rows = std::vector<std::pair<std::string, Record>>;

int BucketOf(const std::string& key) { return SlotOf(key) / kSlotsPerBucket; }

class BucketReadsTest : public testing::TestWithParam<bool> {
 protected:
  BucketReadsTest() {
    if (GetParam()) {
      store_ = RocksDbStateStore::Open("/state", env_.get()).value();
    } else {
      store_ = std::make_unique<MemoryStateStore>(std::make_shared<MemoryStateDisk>());
    }
    // The buckets' keys interleave, and other kinds of rows lie before and after them.
    StateChange change{.applied = AppliedPoint{{raft::LogIndex(1), raft::Term(1), {}}, 1},
                       .answers = {{raft::LogIndex(1), "answer"}}};
    uint64_t number = 0;
    for (size_t round = 0; round < kKeysPerBucket; ++round) {
      for (const int bucket : kTestedBuckets) {
        if (bucket == 2) continue;
        std::string key;
        while (key.empty() || BucketOf(key) != bucket) key = absl::StrCat("key", 1'000'000 + ++number);
        const Record record{absl::StrCat("value", number), number, round == 1 ? number : 0};
        change.writes.push_back({key, record.value, record.version, record.expires});
        change.writes.push_back({.key = key, .value = "system", .revision = number, .kind = SystemKind::kAuth});
        expected_[bucket].emplace_back(key, record);
      }
    }
    EXPECT_TRUE(store_->Apply(kState, change).ok());
  }

  // Checks the old layout, the ordered one, and the boundary after every single key.
  void InEveryLayout(const std::function<void(StateView&)>& check) {
    for (size_t step = 0; !HasFailure(); ++step) {
      SCOPED_TRACE(absl::StrCat("after ", step, " conversion steps"));
      const std::unique_ptr<StateView> view = store_->OpenView(kState).value();
      check(*view);
      if (view->layout().ordered()) {
        EXPECT_EQ(step, 5 * kKeysPerBucket);
        return;
      }
      ASSERT_TRUE(store_->Apply(kState, ReadConversionStep(*store_, kState, /*max_bytes=*/1).value()).ok());
    }
  }

  const std::unique_ptr<rocksdb::Env> env_ = MachineWith(std::make_shared<ForgetfulFileSystem>());
  std::unique_ptr<StateStore> store_;
  std::map<int, Rows> expected_;
};

TEST_P(BucketReadsTest, OnePassGivesEachBucketInOrderAndNoOtherRows) {
  InEveryLayout([&](StateView& view) {
    for (const size_t max_bytes : kPageSizes) {
      std::map<int, Rows> found;
      std::string from;
      do {
        const StateView::Piece piece = ReadUserKeys(view, from, max_bytes).value();
        EXPECT_TRUE(piece.answers.empty());
        for (const KeyRecord& row : piece.records) found[BucketOf(row.key)].emplace_back(row.key, row.record);
        from = piece.next;
      } while (!from.empty());
      EXPECT_EQ(found, expected_) << "in pages of " << max_bytes;
    }
  });
}

INSTANTIATE_TEST_SUITE_P(Stores, BucketReadsTest, testing::Bool(),
                         [](const auto& info) { return info.param ? "RocksDb" : "Memory"; });

}  // namespace
}  // namespace troupe
