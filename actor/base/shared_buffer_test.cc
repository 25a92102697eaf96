#include "actor/base/shared_buffer.h"

#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/actor.h"
#include "actor/testing/testkit.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using absl::StatusCode;

constexpr size_t kGiB = size_t{1} << 30;

// Matchers would compare and print a char pointer as text.
const void* AddressOf(const SharedBuffer& buffer, size_t offset = 0) { return buffer.data() + offset; }

// `storage` expires when the buffer's memory is freed.
SharedBuffer ObservedBuffer(std::weak_ptr<const void>& storage) {
  const auto numbers = std::make_shared<const std::vector<uint32_t>>(256, 7);
  storage = numbers;
  return {numbers, std::as_bytes(std::span(*numbers))};
}

TEST(SharedBufferTest, TakesOverAMovedString) {
  std::string text(1000, 'x');
  const void* const address = text.data();
  const SharedBuffer buffer(std::move(text));
  EXPECT_EQ(AddressOf(buffer), address);
  EXPECT_EQ(buffer.view(), std::string(1000, 'x'));
  EXPECT_EQ(buffer.bytes().data(), address);
  EXPECT_EQ(buffer.bytes().size(), 1000);
}

TEST(SharedBufferTest, AMoveKeepsTheAddressOfAShortStringAndEmptiesTheSource) {
  auto source = std::make_unique<SharedBuffer>(std::string("a\0b", 3));
  const void* const address = AddressOf(*source);
  SharedBuffer target;
  EXPECT_TRUE(target.empty());
  target = std::move(*source);
  EXPECT_TRUE(source->empty());
  source.reset();
  EXPECT_EQ(AddressOf(target), address);
  EXPECT_EQ(target.view(), std::string("a\0b", 3));
}

TEST(SharedBufferTest, TheLastCopyOrSliceFreesTheStorage) {
  std::weak_ptr<const void> storage;
  SharedBuffer buffer = ObservedBuffer(storage);
  SharedBuffer copy = buffer;
  SharedBuffer slice = buffer.Slice(8, 16).value();
  EXPECT_EQ(AddressOf(copy), AddressOf(buffer));
  EXPECT_EQ(AddressOf(slice), AddressOf(buffer, 8));
  buffer = {};
  copy = {};
  slice = slice.Slice(4, 4).value();
  EXPECT_FALSE(storage.expired());
  slice = {};
  EXPECT_TRUE(storage.expired());
}

TEST(SharedBufferTest, ASliceMustLieWithinItsBuffer) {
  const SharedBuffer middle = SharedBuffer("0123456789").Slice(2, 6).value();
  EXPECT_EQ(middle.Slice(0, 6).value().view(), "234567");
  EXPECT_EQ(middle.Slice(5, 1).value().view(), "7");
  EXPECT_TRUE(middle.Slice(6, 0).value().empty());
  EXPECT_TRUE(SharedBuffer().Slice(0, 0).value().empty());
  EXPECT_EQ(middle.Slice(5, 2).status(),
            absl::OutOfRangeError("a slice of 2 bytes at offset 5 exceeds the buffer's 6 bytes"));
  EXPECT_TRUE(absl::IsOutOfRange(middle.Slice(7, 0).status()));
  EXPECT_TRUE(absl::IsOutOfRange(middle.Slice(1, SIZE_MAX).status()));
  EXPECT_TRUE(absl::IsOutOfRange(middle.Slice(SIZE_MAX, 2).status()));
}

struct KeepBuffer {
  using Result = SharedBuffer;
  SharedBuffer buffer;
};
class BufferKeeper : public Actor<BufferKeeper> {
 public:
  SharedBuffer Handle(KeepBuffer keep, Context&) {
    kept_ = std::move(keep.buffer);
    return kept_;
  }

 private:
  SharedBuffer kept_;
};

TEST(SharedBufferTest, NeitherAStoppedActorNorItsUnreadMessagesKeepTheStorage) {
  testing::TestSystem test;
  std::weak_ptr<const void> kept, unread, late;
  const Address<BufferKeeper> keeper = test.system.Spawn<BufferKeeper>();
  keeper.Tell(KeepBuffer{ObservedBuffer(kept)});
  test.Settle();
  keeper.Tell(KeepBuffer{ObservedBuffer(unread)});
  EXPECT_FALSE(kept.expired());
  EXPECT_FALSE(unread.expired());
  keeper.Stop();
  test.Settle();
  EXPECT_FALSE(keeper.Tell(KeepBuffer{ObservedBuffer(late)}));
  EXPECT_TRUE(kept.expired());
  EXPECT_TRUE(unread.expired());
  EXPECT_TRUE(late.expired());
}

class MappedFileTest : public ::testing::Test {
 protected:
  MappedFileTest() { std::filesystem::create_directory(directory_); }
  ~MappedFileTest() override { std::filesystem::remove_all(directory_); }

  SharedBuffer Map() const { return SharedBuffer::MapFile(path_).value(); }
  bool IsMapped() const {
    std::ifstream maps("/proc/self/maps");
    return std::string(std::istreambuf_iterator<char>(maps), {}).find(name_) != std::string::npos;
  }
  static ptrdiff_t OpenDescriptors() { return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {}); }
  static void ExpectRefused(const std::string& path, StatusCode code, const std::string& cause) {
    EXPECT_EQ(SharedBuffer::MapFile(path).status(),
              absl::Status(code, absl::StrCat("cannot map \"", path, "\": ", cause)));
  }

  const std::string name_ = absl::StrCat("mapped_file_test_", getpid());
  const std::string directory_ = std::filesystem::path(::testing::TempDir()) / name_;
  const std::string path_ = directory_ + "/file";
};
using MappedFileDeathTest = MappedFileTest;

TEST_F(MappedFileTest, AGibibytePassesThroughActorsAtOneAddressAndIsUnmappedAfterTheLast) {
  (std::ofstream(path_).seekp(kGiB - 3)) << "end";
  {
    ActorSystem system;
    std::vector<Future<SharedBuffer>> replies;
    SharedBuffer file = Map();
    const void* const address = AddressOf(file);
    replies.reserve(8);
    for (int i = 0; i < 8; ++i) {
      replies.push_back(system.Spawn<BufferKeeper>().Ask(KeepBuffer{file}, absl::Minutes(1)));
    }
    file = {};
    for (Future<SharedBuffer>& reply : replies) {
      const SharedBuffer returned = std::move(reply).Wait().value();
      EXPECT_EQ(AddressOf(returned), address);
      ASSERT_EQ(returned.size(), kGiB);
      EXPECT_EQ(returned.view().substr(kGiB - 4), std::string("\0end", 4));
    }
    EXPECT_TRUE(IsMapped());
  }
  EXPECT_FALSE(IsMapped());
}

TEST_F(MappedFileTest, ASliceKeepsTheMapping) {
  std::ofstream(path_) << "some text";
  SharedBuffer slice = Map().Slice(5, 4).value();
  EXPECT_TRUE(IsMapped());
  EXPECT_EQ(slice.view(), "text");
  slice = {};
  EXPECT_FALSE(IsMapped());
}

TEST_F(MappedFileTest, AnEmptyFileGivesAnEmptyBuffer) {
  std::ofstream(path_) << "";
  EXPECT_TRUE(Map().empty());
}

TEST_F(MappedFileTest, FollowsASymbolicLink) {
  std::ofstream(directory_ + "/target") << "text";
  std::filesystem::create_symlink("target", path_);
  EXPECT_EQ(Map().view(), "text");
}

TEST_F(MappedFileTest, KeepsNoDescriptorAfterSuccessOrFailure) {
  std::ofstream(path_) << "text";
  const ptrdiff_t before = OpenDescriptors();
  const SharedBuffer file = Map();
  EXPECT_FALSE(SharedBuffer::MapFile(path_, 1).ok());
  EXPECT_EQ(OpenDescriptors(), before);
}

TEST_F(MappedFileTest, AppendingReplacingAndDeletingDoNotChangeTheBuffer) {
  std::ofstream(path_) << "old";
  const SharedBuffer old = Map();
  std::ofstream(path_, std::ios::app) << "er";
  std::ofstream(path_ + ".new") << "new";
  std::filesystem::rename(path_ + ".new", path_);
  const SharedBuffer replaced = Map();
  std::filesystem::remove(path_);
  EXPECT_EQ(old.view(), "old");
  EXPECT_EQ(replaced.view(), "new");
}

TEST_F(MappedFileDeathTest, ReadingATruncatedPageEndsTheProcess) {
  std::ofstream(path_) << "text";
  const SharedBuffer file = Map();
  std::filesystem::resize_file(path_, 0);
  EXPECT_DEATH(EXPECT_EQ(file.view().front(), 0), "");
}

TEST_F(MappedFileTest, RefusesWhatIsMissingOrNotARegularFile) {
  ExpectRefused(path_, StatusCode::kNotFound, "No such file or directory");
  ExpectRefused("", StatusCode::kNotFound, "No such file or directory");
  ExpectRefused(directory_, StatusCode::kInvalidArgument, "it is a directory, not a regular file");
  ExpectRefused("/dev/null", StatusCode::kInvalidArgument, "it is a device, not a regular file");
  ASSERT_EQ(mkfifo(path_.c_str(), 0600), 0);
  ExpectRefused(path_, StatusCode::kInvalidArgument, "it is a FIFO, not a regular file");
}

TEST_F(MappedFileTest, RefusesAFileInProc) {
  ExpectRefused("/proc/self/status", StatusCode::kFailedPrecondition,
                "it reports a size of 0 but is not empty; read it instead");
}

TEST_F(MappedFileTest, RefusesAFileWithoutPermission) {
  std::ofstream(path_) << "text";
  std::filesystem::permissions(path_, std::filesystem::perms::none);
  // Root may read any file, so a thread of its own drops its capabilities.
  std::async(std::launch::async, [this] {
    __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    __user_cap_data_struct none[2] = {};
    ASSERT_EQ(syscall(SYS_capset, &header, none), 0);
    ExpectRefused(path_, StatusCode::kPermissionDenied, "Permission denied");
  }).get();
}

TEST_F(MappedFileTest, RefusesAFileOverTheLimit) {
  std::ofstream(path_) << "12345";
  EXPECT_TRUE(SharedBuffer::MapFile(path_, 5).ok());
  EXPECT_EQ(SharedBuffer::MapFile(path_, 4).status(),
            absl::OutOfRangeError(absl::StrCat("cannot map \"", path_, "\": it has 5 bytes, and max_bytes is 4")));
}

TEST_F(MappedFileTest, RefusesAPathWithAZeroByteAndEscapesIt) {
  std::ofstream(path_) << "text";
  EXPECT_EQ(SharedBuffer::MapFile(path_ + std::string("\0\n", 2)).status(),
            absl::InvalidArgumentError(
                absl::StrCat("cannot map \"", path_, "\\000\\n\": a path cannot contain a zero byte")));
}

}  // namespace
}  // namespace troupe
