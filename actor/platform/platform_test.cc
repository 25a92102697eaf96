// What each system must provide. actor/base/shared_buffer_test.cc has more cases of MapFile, for Linux.
#include "actor/platform/platform.h"

#include <filesystem>
#include <fstream>
#include <string_view>
#include <thread>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/test_wait.h"

namespace troupe::platform {
namespace {

using ::std::chrono::milliseconds;
using ::std::chrono::nanoseconds;

TEST(WaitOnWordTest, ReturnsAtOnceIfTheWordDiffers) {
  std::atomic<uint32_t> word = 1;
  EXPECT_TRUE(WaitOnWord(word, 0, kNoTimeout));
}

TEST(WaitOnWordTest, TimesOutAlsoBelowTheResolutionOfTheSystem) {
  std::atomic<uint32_t> word = 0;
  for (const nanoseconds timeout : {nanoseconds(0), nanoseconds(1), nanoseconds(milliseconds(2))}) {
    // A wait may end early without a reason, but not every time.
    bool timed_out = false;
    for (int attempt = 0; attempt < 100 && !timed_out; ++attempt) timed_out = !WaitOnWord(word, 0, timeout);
    EXPECT_TRUE(timed_out) << timeout.count() << " ns";
  }
}

TEST(WaitOnWordTest, TwoThreadsWakeEachOther) {
  constexpr uint32_t kSteps = 2000;
  std::atomic<uint32_t> step = 0;
  const auto take_steps_from = [&step](uint32_t first) {
    for (uint32_t own = first; own < kSteps; own += 2) {
      for (uint32_t seen = step; seen != own; seen = step) EXPECT_TRUE(WaitOnWord(step, seen, kNoTimeout));
      ++step;
      WakeOne(step);
    }
  };
  std::thread odd(take_steps_from, 1);
  take_steps_from(0);
  odd.join();
  EXPECT_EQ(step, kSteps);
}

TEST(WaitOnWordTest, OneCallWakesAllThreads) {
  constexpr uint32_t kThreads = 3;
  std::atomic<uint32_t> word = 0;
  std::atomic<uint32_t> started = 0;
  std::vector<std::thread> threads(kThreads);
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      ++started;
      while (word == 0) EXPECT_TRUE(WaitOnWord(word, 0, std::chrono::minutes(1)));
    });
  }
  YieldUntil("all threads have started", [&] { return started == kThreads; });
  word = 1;
  WakeAll(word);
  for (std::thread& thread : threads) thread.join();
}

TEST(CoarseSteadyTimeTest, IsNeverAheadOfTheSteadyClock) {
  const nanoseconds coarse = CoarseSteadyTime();
  const nanoseconds exact = std::chrono::steady_clock::now().time_since_epoch();
  EXPECT_LE(coarse, exact);
  EXPECT_GT(coarse, exact - std::chrono::minutes(1)) << "both count from the same moment";
}

TEST(ThisThreadTest, HasItsOwnName) {
  const std::string outer = ThreadName();
  std::thread([] {
    SetThreadName("größe");
    EXPECT_EQ(ThreadName(), "größe");
  }).join();
  EXPECT_EQ(ThreadName(), outer);
}

TEST(ThisThreadTest, CanBeBoundToACpuOrSaysThatTheSystemLacksAffinity) {
  std::thread([] {
    const std::vector<int> allowed = ThreadAffinity();
    if (allowed.empty()) {
      EXPECT_TRUE(absl::IsUnimplemented(SetThreadAffinity({0})));
      return;
    }
    EXPECT_EQ(SetThreadAffinity({allowed.back()}), absl::OkStatus());
    EXPECT_THAT(ThreadAffinity(), ::testing::ElementsAre(allowed.back()));
  }).join();
}

constinit thread_local int plain_variable = 0;

struct ExitWitness {
  ~ExitWitness() { *seen = plain_variable; }
  int* seen = nullptr;
};

TEST(ThisThreadTest, DestroysItsObjectsWhileItsVariablesCanStillBeRead) {
  for (int value = 1; value <= 3; ++value) {
    int seen = 0;
    std::thread([&] {
      plain_variable = value;
      EXPECT_EQ(ThreadLocal<ExitWitness>().seen, nullptr) << "each thread has its own";
      ThreadLocal<ExitWitness>().seen = &seen;
    }).join();
    EXPECT_EQ(seen, value);
  }
}

class MapFileTest : public ::testing::Test {
 protected:
  MapFileTest() { std::filesystem::create_directory(directory_); }
  ~MapFileTest() override { std::filesystem::remove_all(directory_); }

  // Paths are UTF-8 on all systems, and only a std::u8string tells std::filesystem so on Windows.
  void Write(std::string_view text) const {
    std::ofstream(std::filesystem::path(std::u8string(path_.begin(), path_.end())), std::ios::binary) << text;
  }

  const std::string directory_ = ::testing::TempDir() + ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string path_ = directory_ + "/file";
};

TEST_F(MapFileTest, GivesTheBytesOfTheFile) {
  const std::string text("two\r\nlines\0\x1a.", 13);
  Write(text);
  const MappedFile file = MapFile(path_, text.size()).value();
  EXPECT_EQ(std::string_view(reinterpret_cast<const char*>(file.bytes.data()), file.bytes.size()), text);
}

TEST_F(MapFileTest, GivesNoBytesForAnEmptyFile) {
  Write("");
  EXPECT_TRUE(MapFile(path_, 0).value().bytes.empty());
}

TEST_F(MapFileTest, RefusesWhatIsMissingOrTooLargeOrADirectory) {
  EXPECT_EQ(MapFile(path_, 4).status(), absl::NotFoundError("No such file or directory"));
  Write("12345");
  EXPECT_EQ(MapFile(path_, 4).status(), absl::OutOfRangeError("it has 5 bytes, and max_bytes is 4"));
  EXPECT_EQ(MapFile(directory_, 4).status(), absl::InvalidArgumentError("it is a directory, not a regular file"));
}

}  // namespace
}  // namespace troupe::platform
