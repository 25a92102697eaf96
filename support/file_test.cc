#include "support/file.h"

#include <sys/stat.h>

#include <filesystem>
#include <string>

#include "gtest/gtest.h"

namespace troupe {
namespace {

class FileTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(std::filesystem::create_directory(directory_)); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  const std::string directory_ = testing::TempDir() + "/file_test";
  const std::string path_ = directory_ + "/file";
  const std::string temporary_ = directory_ + "/temporary";
};

TEST_F(FileTest, ReadsUpToTheLimit) {
  const std::string bytes(1 << 20, '\0');
  ASSERT_EQ(file::Write(path_, bytes), absl::OkStatus());
  EXPECT_TRUE(file::Read(path_, bytes.size()).value() == bytes);
  EXPECT_EQ(file::Read(path_, 10).status(), absl::OutOfRangeError("larger than 10 bytes"));
  ASSERT_EQ(file::Write(path_, bytes + "x"), absl::OkStatus());
  EXPECT_EQ(file::Read(path_, bytes.size()).status(), absl::OutOfRangeError("larger than 1 MiB"));
}

TEST_F(FileTest, TellsWhyItCannotRead) {
  EXPECT_EQ(file::Read(path_, 1).status(), absl::NotFoundError("No such file or directory"));
  ASSERT_EQ(mkfifo(path_.c_str(), 0600), 0);
  EXPECT_EQ(file::Read(path_, 1).status(), absl::InvalidArgumentError("not a regular file"));
  EXPECT_EQ(file::Read(std::string(5000, 'x'), 1).status(), absl::FailedPreconditionError("File name too long"));
}

TEST_F(FileTest, ReplacesOverALeftoverOfACrash) {
  ASSERT_EQ(file::Write(path_, "old"), absl::OkStatus());
  ASSERT_EQ(file::Write(temporary_, "a longer leftover"), absl::OkStatus());
  EXPECT_EQ(file::Replace(path_, temporary_, "new"), absl::OkStatus());
  EXPECT_EQ(file::Read(path_, 100).value(), "new");
  EXPECT_FALSE(std::filesystem::exists(temporary_));
}

TEST_F(FileTest, AnExclusiveReplaceDoesNotFollowALink) {
  const std::string target = directory_ + "/target";
  ASSERT_EQ(file::Write(path_, "old"), absl::OkStatus());
  std::filesystem::create_symlink(target, temporary_);
  EXPECT_TRUE(absl::IsAlreadyExists(file::Replace(path_, temporary_, "secret", {.exclusive = true})));
  EXPECT_FALSE(std::filesystem::exists(target));
  EXPECT_TRUE(std::filesystem::is_symlink(temporary_));
  EXPECT_EQ(file::Read(path_, 100).value(), "old");
}

}  // namespace
}  // namespace troupe
