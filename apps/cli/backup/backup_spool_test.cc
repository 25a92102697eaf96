#include "apps/cli/backup/backup_spool.h"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

std::string Described(const BackupApi::Key& key) {
  return absl::StrCat(key.key, "=", key.value, "@", key.version, "+", key.ttl_ms);
}

TEST(BackupSpoolTest, EachBucketKeepsItsOrderWhereverItsKeysAreHeld) {
  const std::string path = testing::TempDir() + "/spool";
  for (const size_t max_buffered_bytes : {size_t{0}, size_t{100'000}, SIZE_MAX}) {
    BackupSpool spool(path, max_buffered_bytes);
    std::map<uint32_t, std::vector<std::string>> expected;
    for (uint64_t i = 0; i < 5'000; ++i) {
      const BackupApi::Key key{absl::StrCat("key", i), absl::StrCat("value", i), i + 1, i % 3};
      expected[static_cast<uint32_t>(SlotOf(key.key) / kSlotsPerBucket)].push_back(Described(key));
      ASSERT_TRUE(spool.Add({key}).ok());
    }
    EXPECT_FALSE(std::filesystem::exists(path));
    for (uint32_t bucket = 0; bucket < kBuckets; ++bucket) {
      const std::vector<BackupApi::Key> keys = spool.Take(bucket).value();
      std::vector<std::string> found;
      found.reserve(keys.size());
      for (const BackupApi::Key& key : keys) found.push_back(Described(key));
      ASSERT_EQ(found, expected[bucket]) << "bucket " << bucket << ", limit " << max_buffered_bytes;
    }
  }
}

TEST(BackupSpoolTest, OnlyWhatExceedsTheMemoryLimitNeedsTheFile) {
  BackupSpool spool(testing::TempDir() + "/missing/spool", /*max_buffered_bytes=*/1'000);
  EXPECT_TRUE(spool.Add({{"small", "value"}}).ok());
  EXPECT_THAT(spool.Add({{"large", std::string(1'000, 'v')}}).ToString(),
              testing::HasSubstr("cannot create the temporary file"));
}

}  // namespace
}  // namespace troupe
