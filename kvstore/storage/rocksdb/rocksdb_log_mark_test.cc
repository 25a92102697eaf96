#include "kvstore/storage/rocksdb/rocksdb_log_mark.h"

#include <memory>
#include <string>

#include "actor/base/random.h"
#include "gtest/gtest.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {
namespace {

class LogMarkTest : public testing::Test {
 protected:
  LogMarkTest() { Open(); }

  void Open() {
    mark_.reset();
    env_ = MachineWith(disk_);
    mark_ = *LogMark::Open("/log.mark", *env_);
  }

  std::shared_ptr<ForgetfulFileSystem> disk_ = std::make_shared<ForgetfulFileSystem>();
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<LogMark> mark_;
};

TEST_F(LogMarkTest, ANewProcessFindsWhatWasSetLast) {
  EXPECT_EQ(mark_->round(), 0);
  for (uint64_t round = 1; round <= 5; ++round) {
    ASSERT_TRUE(mark_->SetRound(round).ok());
    ASSERT_TRUE(mark_->SetClock(round * 100).ok());
    Open();
    EXPECT_EQ(mark_->round(), round);
    EXPECT_EQ(mark_->clock(), round * 100);
  }
}

TEST_F(LogMarkTest, APowerFailureLeavesWhatWasSynced) {
  ASSERT_TRUE(mark_->SetRound(7).ok());
  ASSERT_TRUE(mark_->Sync().ok());
  ASSERT_TRUE(mark_->SetRound(8).ok());
  mark_.reset();
  disk_->CutPower();
  Random random(1);
  disk_ = disk_->AfterCrash(random);
  Open();
  EXPECT_GE(mark_->round(), 7);
}

TEST_F(LogMarkTest, AFlippedBitAnywhereCostsOneRoundAtMost) {
  ASSERT_TRUE(mark_->SetRound(7).ok());
  ASSERT_TRUE(mark_->SetRound(8).ok());
  const size_t size = disk_->Files().at("/log.mark");
  for (size_t at = 0; at < size; ++at) {
    const auto flip = [at](std::string& content) { content[at] ^= 1; };
    disk_->Edit("/log.mark", flip);
    Open();
    EXPECT_GE(mark_->round(), 7) << "byte " << at;
    EXPECT_LE(mark_->round(), 8) << "byte " << at;
    disk_->Edit("/log.mark", flip);
  }
}

TEST_F(LogMarkTest, TheTrailerIsMissingWholeOrEmpty) {
  EXPECT_EQ(mark_->ReadTrailer(), std::nullopt);
  const size_t offset = disk_->Files().at("/log.mark");
  ASSERT_TRUE(mark_->WriteTrailer("clocks").ok());
  for (size_t at = offset; at < disk_->Files().at("/log.mark"); ++at) {
    for (const std::string expected : {"", "clocks"}) {
      disk_->Edit("/log.mark", [at](std::string& content) { content[at] ^= 1; });
      Open();
      EXPECT_EQ(mark_->ReadTrailer(), expected) << "byte " << at;
    }
  }
  ASSERT_TRUE(mark_->WriteTrailer("less").ok());
  EXPECT_EQ(mark_->ReadTrailer(), "less");
}

}  // namespace
}  // namespace troupe
