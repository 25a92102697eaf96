#include "kvstore/directory/directory_removal.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "support/file.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;
using Outcome = DirectoryRemoval::Outcome;

class DirectoryRemovalTest : public testing::Test {
 protected:
  DirectoryRemovalTest() {
    fs::remove_all(parent_);
    fs::create_directories(root_ + "/log");
    guard_ = std::make_shared<FileGuard>(root_);
    for (const char* name : {"/NODE", "/log/1.sst", "/log/2.log"}) Create(name);
    guard_->directories().SuspendCreationWhile([] { return true; });
    removal_.emplace(guard_, absl::Milliseconds(5));
  }

  void Create(const std::string& name) { ASSERT_TRUE(guard_->Open(root_ + name, HeldFile::Access::kAppend).ok()); }

  const std::string parent_ = fs::path(testing::TempDir()) / "removal";
  const std::string root_ = parent_ + "/n1";
  std::shared_ptr<FileGuard> guard_;
  std::optional<DirectoryRemoval> removal_;
};

TEST_F(DirectoryRemovalTest, WhatTheNodeItselfDeletesIsNoDamage) {
  ASSERT_TRUE(guard_->Delete(root_ + "/log/1.sst").ok());
  EXPECT_EQ(removal_->Await(), Outcome::kIntact);
}

TEST_F(DirectoryRemovalTest, ADeletionThatSparesOneFileIsNoRemoval) {
  fs::remove(root_ + "/NODE");
  fs::remove(root_ + "/log/1.sst");
  EXPECT_EQ(removal_->Await(), Outcome::kDamaged);
}

TEST_F(DirectoryRemovalTest, AMoveIsNoRemoval) {
  fs::rename(root_, parent_ + "/moved");
  EXPECT_EQ(removal_->Await(), Outcome::kDamaged);
}

TEST_F(DirectoryRemovalTest, ANewFileDoesNotBringARemovedDirectoryBack) {
  fs::remove_all(parent_);
  EXPECT_FALSE(guard_->Open(root_ + "/log/3.sst", HeldFile::Access::kAppend).ok());
  EXPECT_EQ(removal_->Await(), Outcome::kRemoved);
  EXPECT_FALSE(fs::exists(parent_));
}

TEST_F(DirectoryRemovalTest, ARemovalThatFailedOnANewFileIsCompleted) {
  Create("/log/3.sst");
  for (const char* name : {"/NODE", "/log/1.sst", "/log/2.log"}) fs::remove(root_ + name);
  ASSERT_EQ(removal_->Await(), Outcome::kRemoved);
  removal_->DeleteLeftovers();
  EXPECT_TRUE(fs::is_empty(parent_));
}

TEST_F(DirectoryRemovalTest, ADirectoryThatWasOnlyEmptiedStays) {
  for (const char* name : {"/NODE", "/log/1.sst", "/log/2.log"}) fs::remove(root_ + name);
  ASSERT_EQ(removal_->Await(), Outcome::kRemoved);
  removal_->DeleteLeftovers();
  EXPECT_TRUE(fs::exists(root_ + "/log"));
}

TEST_F(DirectoryRemovalTest, TheNextNodesDirectoryIsLeftAlone) {
  Create("/log/3.sst");
  fs::remove_all(root_);
  fs::create_directories(root_ + "/log");
  ASSERT_TRUE(file::Write(root_ + "/NODE", "next").ok());
  ASSERT_EQ(removal_->Await(), Outcome::kRemoved);
  removal_->DeleteLeftovers();
  EXPECT_TRUE(fs::exists(root_ + "/NODE") && fs::exists(root_ + "/log"));
}

}  // namespace
}  // namespace troupe
