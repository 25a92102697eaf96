#include "apps/cli/backup/backup_spool.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "apps/cli/backup/backup_reader.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

std::string Described(const BackupApi::Key& key) {
  return absl::StrCat(key.key, "=", key.value, "@", key.version, "+", key.ttl_ms);
}

struct WriterInMemory : BackupWriter {
  absl::Status Write(const BackupFile& entry, const ByteSource& contents) override {
    return contents(AppendingTo(files[entry.file()]));
  }
  absl::StatusOr<LocalFile> CreateScratch() override {
    return has_scratch ? LocalFile::CreateInTmpdir() : absl::InternalError("cannot create the temporary file");
  }

  std::map<std::string, std::string> files;
  bool has_scratch = true;
};

TEST(BackupSpoolTest, EachBucketKeepsItsOrderWhereverItsKeysAreHeld) {
  for (const size_t max_buffered_bytes : {size_t{0}, size_t{10'000}, SIZE_MAX}) {
    WriterInMemory writer;
    BackupSpool spool(writer, max_buffered_bytes);
    std::map<uint32_t, std::vector<std::string>> expected;
    for (uint64_t i = 0; i < 5'000; ++i) {
      const BackupApi::Key key{absl::StrCat("{", i % 10, "}", i), absl::StrCat("value", i), i + 1, i % 3};
      expected[static_cast<uint32_t>(SlotOf(key.key) / kSlotsPerBucket)].push_back(Described(key));
      ASSERT_TRUE(spool.Add({key}).ok());
    }
    BackupManifest manifest;
    while (!spool.empty()) *manifest.add_buckets() = spool.WriteNext().value();
    writer.files[kBackupManifestName] = EncodeManifest(manifest).value();

    const auto load = [&](const std::string& name, uint64_t, const ByteSink& sink) {
      return sink(writer.files.at(name));
    };
    const BackupReader backup = BackupReader::Open("", load).value();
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
  WriterInMemory writer;
  writer.has_scratch = false;
  BackupSpool spool(writer, /*max_buffered_bytes=*/1'000);
  EXPECT_TRUE(spool.Add({{"small", "value"}}).ok());
  EXPECT_THAT(spool.Add({{"large", std::string(1'000, 'v')}}).ToString(),
              testing::HasSubstr("cannot create the temporary file"));
}

}  // namespace
}  // namespace troupe
