// A backlog of messages that each set a reminder. Their ticks queue behind it, so no tick runs until all are set.
#include <string>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "gtest/gtest.h"
#include "tests/sim/actors/probe_fixture.h"

namespace troupe::sim {
namespace {

class WaitingTicksTest : public ProbeFixture {
 protected:
  static constexpr char kActor[] = "probe:busy";
  // Waits while the world is broken.
  static constexpr char kBlocker[] = "fragile: true retry_after_ms: 1000";

  void SetUp() override {
    Start();
    world_.broken = true;
    ASSERT_EQ(Tell(ActCall(kActor, kBlocker)), "accepted");
  }

  static std::string Reminder(size_t name, const std::string& act = "append: 'tick' clear: true") {
    return absl::StrCat("reminders { name: '", name, "' after_ms: 0 act { ", act, " } } ");
  }
  static std::string Send(const std::string& reminders) {
    return absl::StrCat("sends { actor: '", kActor, "' act { append: 'set' clear: true ", reminders, " } } ");
  }
  void Drain() {
    world_.broken = false;
    EXPECT_TRUE(cluster_.Eventually([&] { return Head(kActor).inbox().size() == 0 && CountRows("q") == 0; }));
    EXPECT_EQ(CountRows("x"), 0U) << "dead letters";
  }
};

TEST_F(WaitingTicksTest, NoMessageFailsAndEachTickCanStillBeCancelled) {
  constexpr size_t kMessages = 8 * kMaxTurnRows;
  constexpr size_t kBlockingTick = 100;
  constexpr size_t kTickWithRow = 2300;  // the head is full by then
  for (size_t first = 0; first < kMessages; first += kMaxTurnRows) {
    std::string sends;
    for (size_t i = first; i < first + kMaxTurnRows; ++i) {
      sends += Send(i == kBlockingTick ? Reminder(i, kBlocker) : Reminder(i));
    }
    ASSERT_EQ(Act(absl::StrCat("probe:", first), sends), "") << last_error_;
    ASSERT_TRUE(cluster_.Eventually([&] { return Head(kActor).inbox().size() == 1 + first + kMaxTurnRows; }));
  }
  world_.broken = false;
  ASSERT_TRUE(cluster_.simulator().RunUntil([&] { return Runs("tick") > 0; }, absl::Seconds(30)))
      << Head(kActor).inbox().error();
  world_.broken = true;
  ASSERT_TRUE(cluster_.Eventually([&] { return Head(kActor).inbox().deferrals() > 0; }));
  EXPECT_EQ(Runs("set"), kMessages);
  EXPECT_LE(Head(kActor).ByteSizeLong(), 48U << 10) << "the largest state must still fit";

  RestartAll();
  // One tick in memory, one that the head lists, and one with a row.
  for (const size_t name : {kBlockingTick + 1, kMessages / 2, kTickWithRow}) {
    EXPECT_EQ(Act(kActor, absl::StrCat("clear: true reminders { name: '", name, "' cancel: true }")), "");
  }
  EXPECT_TRUE(Head(kActor).overflow().ticks().contains(0)) << "some ticks have rows";
  Drain();
  EXPECT_EQ(Runs("tick"), kMessages - 4);
  EXPECT_EQ(CountRows("r"), 0U);
}

TEST_F(WaitingTicksTest, RemindersThatAreDueDoNotCountAgainstTheLaterTurnsOfABatch) {
  std::string sends;
  for (size_t i = 0; i < kMaxReminders; ++i) sends += Send(Reminder(2 * i) + Reminder(2 * i + 1));
  ASSERT_EQ(Act("probe:sender", sends), "") << last_error_;
  Drain();
  EXPECT_EQ(Runs("set"), kMaxReminders);
  EXPECT_EQ(Runs("tick"), 2 * kMaxReminders);
}

}  // namespace
}  // namespace troupe::sim
