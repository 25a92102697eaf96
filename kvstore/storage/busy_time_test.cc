#include "kvstore/storage/busy_time.h"

#include <chrono>
#include <ctime>
#include <thread>

#include "gtest/gtest.h"

namespace troupe {
namespace {

double ThreadSeconds() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

void Compute(double seconds) {
  for (const double end = ThreadSeconds() + seconds; ThreadSeconds() < end;) continue;
}

double SecondsOf(const char* index) { return BusyTime::OfProcess().at({"test", index}); }

TEST(BusyTimeTest, TheSampleStandsForAllWorkAndNestedScopesCountOnceForEachResource) {
  BusyTime outer("test", "outer"), inner("test", "inner");
  for (int i = 0; i < 4000; ++i) {
    const BusyTime::Scope handler(outer);
    const BusyTime::Scope loop(outer);
    Compute(25e-6);
    const BusyTime::Scope write(inner);
    Compute(25e-6);
  }
  EXPECT_NEAR(SecondsOf("outer"), 0.2, 0.08);
  EXPECT_NEAR(SecondsOf("inner"), 0.1, 0.04);
}

TEST(BusyTimeTest, WaitingDoesNotCount) {
  BusyTime busy("test", "waiting");
  for (int i = 0; i < 100; ++i) {
    const BusyTime::Scope scope(busy);
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  EXPECT_LT(SecondsOf("waiting"), 0.05);
}

TEST(BusyTimeTest, AResourceIsListedWhileItExists) {
  {
    const BusyTime busy("test", "brief");
    EXPECT_EQ(SecondsOf("brief"), 0);
  }
  EXPECT_FALSE(BusyTime::OfProcess().contains({"test", "brief"}));
}

}  // namespace
}  // namespace troupe
