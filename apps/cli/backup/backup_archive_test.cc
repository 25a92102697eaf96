#include "apps/cli/backup/backup_archive.h"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <string>

#include "apps/cli/backup/backup_spool.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::HasSubstr;

class BackupArchiveTest : public testing::Test {
 protected:
  ArchiveStream StreamOf(int fd) const { return {fd, absl::Milliseconds(1), interrupted_}; }

  // The archive of one key. The key is written twice, as after a lost snapshot.
  std::string ArchiveOf(const std::string& value, bool commit = true) const {
    const file::Descriptor file(memfd_create("archive", 0));
    {
      const ArchiveStream out = StreamOf(file.get());
      BackupArchiveWriter writer(out);
      BackupManifest manifest;
      for (int attempt = 0; attempt < 2; ++attempt) {
        BackupSpool spool(writer, /*max_buffered_bytes=*/1'000);
        EXPECT_TRUE(spool.Add({{"key", value, 7}}).ok());
        manifest.Clear();
        *manifest.add_buckets() = spool.WriteNext().value();
      }
      EXPECT_TRUE(!commit || writer.Commit(manifest).ok());
    }
    return file::Read("/dev/fd/" + std::to_string(file.get()), SIZE_MAX).value();
  }

  absl::StatusOr<BackupReader> Unpack(const std::string& archive) const {
    const file::Descriptor file(memfd_create("archive", 0));
    EXPECT_TRUE(StreamOf(file.get()).Write(archive).ok());
    lseek(file.get(), 0, SEEK_SET);
    return ReadBackupArchive(StreamOf(file.get()));
  }

  std::atomic<bool> interrupted_ = false;
};

TEST_F(BackupArchiveTest, FilesOfAnySizeComeBack) {
  // Among these, a file and the whole archive end exactly where a block or a read does.
  for (const size_t around : {500, 62'950, 65'000}) {
    for (size_t size = around - 20; size < around + 20; ++size) {
      const std::string value(size, size % 2 == 0 ? 'v' : '\0');
      const absl::StatusOr<BackupReader> backup = Unpack(ArchiveOf(value));
      ASSERT_TRUE(backup.ok()) << size << ": " << backup.status();
      std::string found;
      const auto take = [&](const BackupReader::Keys& keys) {
        found = keys.at(0).value;
        return absl::OkStatus();
      };
      EXPECT_TRUE(backup->ReadKeys(backup->manifest().buckets(0), take).ok());
      EXPECT_EQ(found, value);
    }
  }
}

TEST_F(BackupArchiveTest, AHeaderHoldsASizeBeyondThatOfUstar) {
  const file::Descriptor file(memfd_create("archive", 0));
  const ArchiveStream out = StreamOf(file.get());
  BackupFile entry;
  entry.set_file(BucketFileName(0, HashText(0)));
  entry.set_bytes(uint64_t{8} << 30);
  const auto beginning = [](const ByteSink& sink) {
    EXPECT_TRUE(sink(std::string(50'000, 'v')).ok());
    return absl::AbortedError("enough");
  };
  EXPECT_TRUE(absl::IsAborted(BackupArchiveWriter(out).Write(entry, beginning)));
  const std::string archive = file::Read("/dev/fd/" + std::to_string(file.get()), SIZE_MAX).value();
  EXPECT_THAT(archive, HasSubstr("size=8589934592"));
  EXPECT_THAT(Unpack(archive).status().ToString(), HasSubstr("Truncated"));
}

TEST_F(BackupArchiveTest, EveryTruncationIsRefused) {
  const std::string archive = ArchiveOf("value");
  for (size_t size = 0; size < archive.size(); ++size) {
    ASSERT_TRUE(absl::IsDataLoss(Unpack(archive.substr(0, size)).status())) << size;
  }
}

TEST_F(BackupArchiveTest, EveryChangedByteIsRefused) {
  const std::string archive = ArchiveOf("value");
  for (size_t at = 0; at < archive.size(); ++at) {
    std::string altered = archive;
    altered[at] ^= 0x40;
    ASSERT_TRUE(absl::IsDataLoss(Unpack(altered).status())) << at;
  }
}

TEST_F(BackupArchiveTest, OnlyAFewZerosMayFollowTheArchive) {
  const std::string archive = ArchiveOf("value");
  const std::string zeros(100'000, '\0');
  EXPECT_TRUE(Unpack(archive + zeros).ok());
  for (const std::string& more : {archive, zeros + "x", std::string(17 << 20, '\0')}) {
    EXPECT_THAT(Unpack(archive + more).status().ToString(), HasSubstr("other data follows"));
  }
}

TEST_F(BackupArchiveTest, AnArchiveThatWasNotCommittedIsRefused) {
  const std::string archive = ArchiveOf(std::string(50'000, 'v'), /*commit=*/false);
  EXPECT_FALSE(archive.empty());
  EXPECT_TRUE(absl::IsDataLoss(Unpack(archive).status()));
}

TEST_F(BackupArchiveTest, APipeThatStallsFailsAndCanBeInterrupted) {
  std::array<int, 2> ends = {};
  ASSERT_EQ(pipe(ends.data()), 0);
  const file::Descriptor in(ends[0]), out(ends[1]);
  EXPECT_THAT(ReadBackupArchive(StreamOf(in.get())).status().ToString(), HasSubstr("no part of the archive"));
  EXPECT_THAT(StreamOf(out.get()).Write(std::string(2 << 20, 'v')).ToString(), HasSubstr("nothing has read"));
  interrupted_ = true;
  EXPECT_TRUE(absl::IsCancelled(StreamOf(out.get()).Write("v")));
}

}  // namespace
}  // namespace troupe
