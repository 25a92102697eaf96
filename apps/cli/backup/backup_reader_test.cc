#include "apps/cli/backup/backup_reader.h"

#include <fcntl.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "apps/cli/backup/backup_spool.h"
#include "apps/cli/backup/backup_writer.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

// A backup of one key that is repeated. Only one copy is stored, so it may have any size.
class RepeatedKeyBackup : public BackupWriter {
 public:
  RepeatedKeyBackup(const std::string& value, size_t count) : count_(count) {
    const BackupReader::Keys keys = {{"{tenant}key", value, 7}};
    BackupSpool one(*this, SIZE_MAX), all(*this, /*max_buffered_bytes=*/0);
    EXPECT_EQ(one.Add(keys), absl::OkStatus());
    EXPECT_TRUE(one.WriteNext().ok());
    for (size_t i = 0; i < count; ++i) EXPECT_EQ(all.Add(keys), absl::OkStatus());
    *manifest_.add_buckets() = all.WriteNext().value();
  }

  absl::Status Write(const BackupFile&, const ByteSource& contents) final {
    if (!serialized_key_.empty()) return absl::OkStatus();
    return contents([this](std::string_view piece) {
      serialized_key_.append(piece);
      return absl::OkStatus();
    });
  }
  absl::StatusOr<LocalFile> CreateScratch() final { return LocalFile::Open("/dev/null", O_RDWR); }

  void Damage(size_t at) { serialized_key_[at] ^= 0x40; }

  BackupReader Open() const {
    const auto load = [this](const std::string& name, uint64_t max_bytes, const ByteSink& sink) {
      if (name == kBackupManifestName) return sink(EncodeManifest(manifest_).value());
      EXPECT_EQ(max_bytes, count_ * serialized_key_.size());
      absl::Status status;
      for (size_t i = 0; i < count_ && status.ok(); ++i) status = sink(serialized_key_);
      return status;
    };
    return BackupReader::Open("", load).value();
  }

 private:
  const size_t count_;
  std::string serialized_key_;
  BackupManifest manifest_;
};

TEST(BackupReaderTest, ATagOfOverAGigabyteIsBackedUpAndReadInParts) {
  const std::string value(1 << 20, 'v');
  const RepeatedKeyBackup backup(value, 1030);
  const BackupReader reader = backup.Open();
  int parts = 0;
  const auto take = [&](const BackupReader::Keys& keys) {
    EXPECT_TRUE(keys.size() == 1 && keys[0].value == value);
    ++parts;
    return absl::OkStatus();
  };
  EXPECT_EQ(reader.ReadKeys(reader.manifest().buckets(0), take), absl::OkStatus());
  EXPECT_EQ(parts, 1030);
}

TEST(BackupReaderTest, AFileThatChangesWhileItIsReadGivesNoWrongKey) {
  const std::string value(100'000, 'v');
  for (const size_t at : {0, 1, 3, 50'000}) {
    RepeatedKeyBackup backup(value, 60);
    const BackupReader reader = backup.Open();
    int parts = 0;
    const auto take = [&](const BackupReader::Keys&) {
      if (parts++ == 0) backup.Damage(at);
      return absl::OkStatus();
    };
    for (int attempt = 0; attempt < 2; ++attempt) {
      EXPECT_TRUE(absl::IsDataLoss(reader.ReadKeys(reader.manifest().buckets(0), take))) << at;
      EXPECT_EQ(parts, 1) << at;
    }
  }
}

TEST(BackupReaderTest, AnErrorOfTheConsumerIsNotTakenForDamage) {
  const RepeatedKeyBackup backup(std::string(100'000, 'v'), 10);
  const BackupReader reader = backup.Open();
  const auto refuse = [](const BackupReader::Keys&) { return absl::OutOfRangeError("no"); };
  EXPECT_EQ(reader.ReadKeys(reader.manifest().buckets(0), refuse), absl::OutOfRangeError("no"));
}

}  // namespace
}  // namespace troupe
