#include "kvstore/directory/file_guard.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <atomic>
#include <filesystem>
#include <optional>
#include <thread>
#include <tuple>

#include "support/file.h"

namespace troupe {
namespace {

class FileGuardTest : public testing::Test {
 protected:
  FileGuardTest() {
    std::filesystem::remove_all(root_);
    std::filesystem::remove_all(root_ + ".moved");
    std::filesystem::create_directories(root_ + "/log");
    EXPECT_TRUE(file::Write(root_ + "/LOCK", "").ok());
    guard_.emplace(root_);
    EXPECT_TRUE(guard_->Replace(node_, "node").ok());
    Create(table_, "table")->Seal();
    open_log_ = Create(log_, "first");
  }

  std::shared_ptr<HeldFile> Create(const std::string& path, const std::string& content) {
    std::shared_ptr<HeldFile> file = *guard_->Open(path, HeldFile::Access::kAppend);
    EXPECT_TRUE(file->Write(0, content).ok());
    return file;
  }
  void AppendToLog(const std::string& bytes) { EXPECT_TRUE(open_log_->Write(open_log_->size(), bytes).ok()); }
  absl::Status Repair() {
    return guard_->Repair([this](const std::string& damage) { damage_.push_back(damage); });
  }
  static std::string Content(const std::string& path) { return file::Read(path, 1 << 20).value_or("(none)"); }

  const std::string root_ = std::filesystem::path(testing::TempDir()) / "guarded";
  const std::string node_ = root_ + "/NODE", table_ = root_ + "/log/1.sst", log_ = root_ + "/log/2.log";
  std::optional<FileGuard> guard_;
  std::shared_ptr<HeldFile> open_log_;
  std::vector<std::string> damage_;
};

// XFS allocates such space by itself for a file that grows, and frees it when the writer closes the file. But the
// mapping of a sealed file keeps it open.
TEST_F(FileGuardTest, ASealedFileKeepsNoSpaceBeyondItsEnd) {
  if (fallocate(open_log_->descriptor(), FALLOC_FL_KEEP_SIZE, 0, 8 << 20) != 0) GTEST_SKIP();
  open_log_->Seal();
  struct stat sealed {};
  ASSERT_EQ(stat(log_.c_str(), &sealed), 0);
  EXPECT_LT(sealed.st_blocks * S_BLKSIZE, 1 << 20);
  EXPECT_EQ(Content(log_), "first");
  EXPECT_EQ(open_log_->FindDamage(log_), std::nullopt);
}

TEST_F(FileGuardTest, ADeletedDirectoryReturnsLockedAndWithItsIdentityLast) {
  std::filesystem::remove_all(root_);
  AppendToLog(" second");
  ASSERT_EQ(Repair(), absl::OkStatus());
  AppendToLog(" third");
  EXPECT_EQ(Content(log_), "first second third");
  EXPECT_EQ(Content(table_), "table");
  EXPECT_EQ(Content(node_), "node");
  EXPECT_EQ(damage_.back(), node_ + " was deleted");
  const file::Descriptor lock(open((root_ + "/LOCK").c_str(), O_RDWR));
  ASSERT_GE(lock.get(), 0);
  EXPECT_NE(flock(lock.get(), LOCK_EX | LOCK_NB), 0);
}

TEST_F(FileGuardTest, WhatReplacedAFileIsKept) {
  ASSERT_TRUE(file::Replace(table_, table_ + ".new", "other").ok());
  ASSERT_TRUE(file::Write(node_, "edit").ok());
  ASSERT_EQ(Repair(), absl::OkStatus());
  EXPECT_THAT(damage_, testing::ElementsAre(table_ + " was replaced", node_ + " was overwritten"));
  EXPECT_EQ(Content(table_) + Content(table_ + ".replaced"), "tableother");
  EXPECT_EQ(Content(node_) + Content(node_ + ".replaced"), "nodeedit");
}

TEST_F(FileGuardTest, NeitherAWriteNorADeletionHidesATruncation) {
  std::filesystem::resize_file(log_, 0);
  AppendToLog(" second");
  std::ignore = fallocate(open_log_->descriptor(), FALLOC_FL_KEEP_SIZE, 0, 8 << 20);
  open_log_->Seal();
  EXPECT_EQ(Repair(), absl::DataLossError(log_ + " was truncated"));
  std::filesystem::remove(log_);
  EXPECT_EQ(Repair(), absl::DataLossError(log_ + " was deleted"));
}

TEST_F(FileGuardTest, ADeletedTableCanBeReadAndATruncatedOneGivesAnError) {
  const file::Descriptor table(open(table_.c_str(), O_RDWR));
  std::filesystem::remove(table_);
  std::string buffer(4, ' ');
  EXPECT_EQ(guard_->Find(table_)->Read(1, buffer).value_or(0), 4u);
  EXPECT_EQ(buffer, "able");
  ASSERT_EQ(ftruncate(table.get(), 0), 0);
  EXPECT_TRUE(absl::IsDataLoss(guard_->Find(table_)->Read(1, buffer).status()));
  EXPECT_TRUE(absl::IsDataLoss(Repair()));
}

TEST_F(FileGuardTest, AMovedDirectoryStaysWholeAndIsNotDuplicated) {
  std::filesystem::rename(root_, root_ + ".moved");
  EXPECT_EQ(Repair(), absl::FailedPreconditionError(root_ + " was moved or unmounted"));
  Create(root_ + "/log/3.sst", "later")->Seal();
  EXPECT_FALSE(std::filesystem::exists(root_));
  std::filesystem::rename(root_ + ".moved", root_);
  EXPECT_EQ(Repair(), absl::OkStatus());
  EXPECT_EQ(Content(root_ + "/log/3.sst"), "later");
  EXPECT_THAT(damage_, testing::IsEmpty());
}

TEST_F(FileGuardTest, AnotherDirectoryAtThePathIsLeftAlone) {
  std::filesystem::remove_all(root_);
  std::filesystem::create_directories(root_ + "/log");
  ASSERT_TRUE(file::Write(table_, "other").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(Repair()));
  EXPECT_FALSE(guard_->Replace(node_, "new").ok());
  EXPECT_TRUE(guard_->Delete(table_).ok());
  EXPECT_EQ(Content(table_) + Content(node_), "other(none)");
}

TEST_F(FileGuardTest, TheNodesOwnChangesAreNoDamage) {
  std::atomic<bool> done = false;
  std::thread checks([&] {
    while (!done) EXPECT_EQ(Repair(), absl::OkStatus());
  });
  for (int i = 0; i < 50; ++i) {
    AppendToLog("more");
    EXPECT_TRUE(guard_->Replace(node_, std::to_string(i)).ok());
    EXPECT_TRUE(guard_->Link(table_, root_ + "/log/3.sst").ok());
    EXPECT_TRUE(guard_->Delete(root_ + "//log//3.sst").ok());
  }
  done = true;
  checks.join();
  EXPECT_THAT(damage_, testing::IsEmpty());
}

}  // namespace
}  // namespace troupe
