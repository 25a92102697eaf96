#include "kvstore/migration/rocksdb_legacy_store.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

std::string BigEndian(uint64_t number, int bytes) {
  std::string encoded;
  AppendBigEndian(encoded, number, bytes);
  return encoded;
}

void FlipBits(const fs::path& path, uintmax_t offset, int mask) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
  file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ mask));
}

// Writes rows as release 0.1 did. All keys have one hash tag, and so one shard.
class LegacyStoreTest : public testing::Test {
 protected:
  LegacyStoreTest() {
    fs::remove_all(path_);
    rocksdb::Options options;
    options.create_if_missing = true;
    options.compression = rocksdb::kNoCompression;
    options.target_file_size_base = 4096;
    db_ = OpenRocksDb(options, path_).value();
  }

  std::string RowKey(char kind, const std::string& key = "") const { return kind + BigEndian(shard_, 2) + key; }

  void WriteKeys(int count, size_t value_bytes) {
    for (int i = 0; i < count; ++i) {
      const std::string version = BigEndian(++revision_, 8);
      rocksdb::WriteBatch batch;
      batch.Put(RowKey('d', absl::StrCat("{tag}", revision_)), version + std::string(value_bytes, 'v'));
      batch.Put(RowKey('r'), version);
      ASSERT_TRUE(db_->Write({}, &batch).ok());
    }
  }

  std::vector<fs::path> CloseAndList(const std::string& part_of_name) {
    db_.reset();
    std::vector<fs::path> files(fs::directory_iterator(path_), {});
    std::erase_if(
        files, [&](const fs::path& file) { return file.filename().string().find(part_of_name) == std::string::npos; });
    std::sort(files.begin(), files.end());
    return files;
  }

  absl::StatusOr<int> CountKeys() {
    const auto store = OpenLegacyStore(path_);
    if (!store.ok()) return store.status();
    int keys = 0;
    absl::Status scanned = (*store)->Scan(shard_, LegacyStore::KeyOrder::kAscending, [&keys](const LegacyRecord&) {
      ++keys;
      return absl::OkStatus();
    });
    if (!scanned.ok()) return scanned;
    return keys;
  }

  const std::string path_ = testing::TempDir() + "/legacy_store_test";
  const ShardId shard_ = ShardMap::Founding(LegacyStore::kShards).ShardOfSlot(SlotOf("tag"));
  std::unique_ptr<rocksdb::DB> db_;
  uint64_t revision_ = 0;
};

TEST_F(LegacyStoreTest, FindsOneDamagedTableAmongHundreds) {
  WriteKeys(300, 5000);
  ASSERT_TRUE(db_->Flush({}).ok());
  WriteKeys(300, 5000);
  ASSERT_TRUE(db_->CompactRange({}, nullptr, nullptr).ok());
  const std::vector<fs::path> tables = CloseAndList(".sst");
  ASSERT_GE(tables.size(), 200u);
  ASSERT_EQ(CountKeys().value(), 600);
  for (const fs::path& table : {tables.front(), tables[tables.size() / 2], tables.back()}) {
    for (const uintmax_t offset : {uintmax_t{10}, fs::file_size(table) - 1}) {
      FlipBits(table, offset, 1);
      EXPECT_TRUE(absl::IsDataLoss(OpenLegacyStore(path_).status())) << table << " at " << offset;
      FlipBits(table, offset, 1);
    }
  }
}

TEST_F(LegacyStoreTest, FindsAFlippedBitAnywhereInTheLogOrTheManifest) {
  WriteKeys(1, 1);
  ASSERT_TRUE(db_->Flush({}).ok());
  WriteKeys(3, 1);
  for (const char* name : {".log", "MANIFEST"}) {
    const fs::path file = CloseAndList(name).back();
    for (uintmax_t offset = 0; offset < fs::file_size(file); ++offset) {
      FlipBits(file, offset, 4);
      EXPECT_FALSE(CountKeys().ok()) << file << " at " << offset;
      FlipBits(file, offset, 4);
    }
  }
  EXPECT_EQ(CountKeys().value(), 4);
}

TEST_F(LegacyStoreTest, DropsOnlyTheWriteThatACrashCutShort) {
  WriteKeys(3, 1);
  WriteKeys(1, 70'000);
  const fs::path log = CloseAndList(".log").back();
  fs::resize_file(log, 200'000);  // after a power failure, a file may end with zeros
  EXPECT_EQ(CountKeys().value(), 4);
  for (const uintmax_t size : {69'000, 65'543, 65'539, 65'536, 32'767, 1000}) {
    fs::resize_file(log, size);
    EXPECT_EQ(CountKeys().value_or(-1), 3) << size;
  }
}

TEST_F(LegacyStoreTest, FindsZerosBeforeTheEndOfTheLog) {
  WriteKeys(3, 1);
  std::fstream(CloseAndList(".log").back()) << std::string(16, '\0');
  EXPECT_TRUE(absl::IsDataLoss(CountKeys().status()));
}

TEST_F(LegacyStoreTest, RefusesRowsThatTheReleaseNeverWrote) {
  WriteKeys(1, 1);
  const std::pair<std::string, std::string> rows[] = {
      {"a", ""},
      {"o", ""},
      {"x", ""},
      {RowKey('d', "{tag}short"), "1"},
      {RowKey('d', "{tag}above the revision"), BigEndian(2, 8)},
      {RowKey('d', "{another shard}"), BigEndian(1, 8)},
  };
  for (const auto& [key, value] : rows) {
    ASSERT_TRUE(db_->Put({}, key, value).ok());
    EXPECT_TRUE(absl::IsDataLoss(CountKeys().status())) << key;
    ASSERT_TRUE(db_->Delete({}, key).ok());
  }
  EXPECT_EQ(CountKeys().value(), 1);
}

}  // namespace

}  // namespace troupe
