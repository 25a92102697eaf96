#include "apps/cli/backup/backup_spool.h"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_directory.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

std::string Described(const BackupApi::Key& key) {
  return absl::StrCat(key.key, "=", key.value, "@", key.version, "+", key.ttl_ms);
}

TEST(BackupSpoolTest, EachBucketKeepsItsOrderWhereverItsKeysAreHeld) {
  for (const size_t max_buffered_bytes : {size_t{0}, size_t{10'000}, SIZE_MAX}) {
    const std::string path = absl::StrCat(testing::TempDir(), "/spool-", max_buffered_bytes);
    const std::unique_ptr<BackupDirectory> directory = BackupDirectory::OpenToWrite(path, "cluster").value();
    BackupSpool spool(*directory, max_buffered_bytes);
    std::map<uint32_t, std::vector<std::string>> expected;
    for (uint64_t i = 0; i < 5'000; ++i) {
      const BackupApi::Key key{absl::StrCat("{", i % 10, "}", i), absl::StrCat("value", i), i + 1, i % 3};
      expected[static_cast<uint32_t>(SlotOf(key.key) / kSlotsPerBucket)].push_back(Described(key));
      ASSERT_TRUE(spool.Add({key}).ok());
    }
    EXPECT_FALSE(std::filesystem::exists(path + "/MANIFEST.tmp"));
    BackupManifest manifest;
    while (!spool.empty()) *manifest.add_buckets() = spool.WriteNext().value();
    ASSERT_TRUE(directory->Commit(manifest).ok());

    const BackupReader backup = BackupDirectory::OpenToRead(path).value();
    std::map<uint32_t, std::vector<std::string>> found;
    for (const BackupFile& bucket : backup.manifest().buckets()) {
      const auto take = [&](const BackupReader::Keys& keys) {
        for (const BackupApi::Key& key : keys) found[bucket.bucket()].push_back(Described(key));
        return absl::OkStatus();
      };
      EXPECT_TRUE(backup.ReadKeys(bucket, take).ok());
    }
    EXPECT_EQ(found, expected) << "limit " << max_buffered_bytes;
  }
}

TEST(BackupSpoolTest, OnlyWhatExceedsTheMemoryLimitNeedsTheFile) {
  const std::string path = testing::TempDir() + "/removed";
  const std::unique_ptr<BackupDirectory> directory = BackupDirectory::OpenToWrite(path, "cluster").value();
  std::filesystem::remove_all(path);
  BackupSpool spool(*directory, /*max_buffered_bytes=*/1'000);
  EXPECT_TRUE(spool.Add({{"small", "value"}}).ok());
  EXPECT_THAT(spool.Add({{"large", std::string(1'000, 'v')}}).ToString(),
              testing::HasSubstr("cannot create the temporary file"));
}

}  // namespace
}  // namespace troupe
