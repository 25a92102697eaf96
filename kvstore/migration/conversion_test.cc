#include "kvstore/migration/conversion.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"

namespace troupe {
namespace {

constexpr ShardId kShard = 7;

// One shard has data.
struct FakeLegacyStore final : LegacyStore {
  absl::StatusOr<uint64_t> Revision(ShardId shard) override { return shard == kShard ? revision : 0; }

  absl::Status Scan(ShardId shard, KeyOrder order, const RecordVisitor& visit) override {
    if (shard != kShard) return absl::OkStatus();
    std::vector<std::pair<std::string, Record>> rows(records.begin(), records.end());
    if (order == KeyOrder::kDescending) std::reverse(rows.begin(), rows.end());
    for (const auto& [key, record] : rows) {
      if (key == stops_silently_at) break;
      if (absl::Status status = visit({key, record.value, record.version}); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  std::map<std::string, Record> records;
  uint64_t revision = 0;
  std::string stops_silently_at;
};

class ConversionTest : public testing::Test {
 protected:
  ConversionTest() {
    const std::string directory = testing::TempDir() + "/conversion_test";
    std::filesystem::remove_all(directory);
    std::filesystem::create_directory(directory);
    stores_ = OpenStores({.directory = directory}).value();
    const ShardMap map = ShardMap::Founding(LegacyStore::kShards);
    for (int i = 0; source_.records.size() < 101; ++i) {
      const std::string key = absl::StrCat("key", i);
      if (map.ShardOfSlot(SlotOf(key)) == kShard) source_.records[key] = {absl::StrCat(i), ++source_.revision};
    }
  }

  absl::Status Convert(size_t buffer_bytes = 1 << 20) {
    return ConvertShards(
        source_, *stores_.logs, *stores_.states, [](std::string_view, int) {}, buffer_bytes);
  }
  absl::Status Verify() {
    return VerifyConversion(source_, *stores_.logs, *stores_.states, [](std::string_view, int) {});
  }
  RestoredCopy Restored() { return Restore(kShard, *stores_.logs, *stores_.states).value(); }

  FakeLegacyStore source_;
  Stores stores_;
};

TEST_F(ConversionTest, KeepsEveryRecordOfAShardLargerThanTheBuffer) {
  ASSERT_EQ(Convert(/*buffer_bytes=*/4000), absl::OkStatus());
  EXPECT_EQ(Verify(), absl::OkStatus());
  const StateId state = Restored().copy.state;
  for (const auto& [key, record] : source_.records) {
    EXPECT_EQ(stores_.states->Read(state, {key}, StateStore::ReadFrom::kDisk).value().records[0], record) << key;
  }
}

TEST_F(ConversionTest, AShardWhoseKeysWereAllDeletedKeepsItsRevisionInASnapshot) {
  source_.records.clear();
  ASSERT_EQ(Convert(), absl::OkStatus());
  EXPECT_EQ(Restored().applied.revision, 101u);
  EXPECT_EQ(Restored().copy.start.index.value(), 1u);
}

TEST_F(ConversionTest, VerificationFindsAScanThatEndsEarlyWithoutAnError) {
  source_.stops_silently_at = std::next(source_.records.begin(), 50)->first;
  ASSERT_EQ(Convert(), absl::OkStatus());
  EXPECT_TRUE(absl::IsDataLoss(Verify()));
}

TEST_F(ConversionTest, VerificationComparesValuesVersionsAndRevisions) {
  ASSERT_EQ(Convert(), absl::OkStatus());
  ASSERT_EQ(Verify(), absl::OkStatus());
  const FakeLegacyStore original = source_;
  source_.records.begin()->second.value[0] = 'x';
  EXPECT_TRUE(absl::IsDataLoss(Verify()));
  source_ = original;
  ++source_.records.begin()->second.version;
  EXPECT_TRUE(absl::IsDataLoss(Verify()));
  source_ = original;
  ++source_.revision;
  EXPECT_TRUE(absl::IsDataLoss(Verify()));
}

}  // namespace

}  // namespace troupe
