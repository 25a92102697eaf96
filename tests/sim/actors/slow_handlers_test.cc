// C++ handlers that are slow, fail for long, or run in two versions. worker_faults_test.cc has the same for workers.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "durable/actors/actor_limits.h"
#include "tests/sim/actors/probe_fixture.h"

namespace troupe::sim {
namespace {

using absl::Minutes;
using absl::Seconds;

class SlowHandlerTest : public ProbeFixture {
 protected:
  void TearDown() override { world_.held.clear(); }

  static actor::v1::Call HoldCall(const std::string& actor) { return CallTo(actor, test::probe::Hold()); }
  void AwaitHeld(size_t count) {
    ASSERT_TRUE(cluster_.Eventually([&] { return world_.held.size() == count; }));
  }
};

TEST_F(SlowHandlerTest, AHandlerMayRunForItsTypesLimitAlsoOnAnotherNode) {
  world_.options.turn_timeout = Minutes(5);
  hosts_ = {"n3"};
  Start();
  const std::string actor = FindActor("probe", [&](const auto& each) { return cluster_.OwnerOf(each) == "n1"; });
  ASSERT_EQ(Tell(HoldCall(actor)), "accepted");
  cluster_.RunFor(Minutes(4));
  ASSERT_EQ(world_.held.size(), 1U);
  EXPECT_FALSE(world_.held[0].stop.stop_requested());
  world_.held[0].release(absl::OkStatus());
  EXPECT_EQ(AwaitStored(actor, "held"), "held");
}

class IndependentAsksTest : public SlowHandlerTest {
 protected:
  // Asks, without waiting. The result is appended to `results_`.
  void Begin(const actor::v1::Call& call) {
    cluster_.BeginAsk("n1", call, Seconds(20),
                      [this](const durable::CallResult& result) { results_.push_back(Describe(result)); });
  }
  // Each of the turns begins by itself, and then all ask at the same moment.
  void BeginTurns(const std::vector<std::pair<std::string, std::string>>& asks) {
    results_.clear();
    world_.held.clear();
    for (const auto& [from, to] : asks) Begin(RelayCall(from, absl::StrCat("hold: true actor: '", to, "'")));
    AwaitHeld(asks.size());
  }
  void ReleaseAll() {
    for (auto& turn : world_.held) turn.release(absl::OkStatus());
  }
  size_t Cycles() const { return static_cast<size_t>(std::ranges::count(results_, "CALL_CYCLE MAYBE_DELIVERED")); }

  std::vector<std::string> results_;
};

TEST_F(IndependentAsksTest, OneAskOfACycleFailsAtOnceAndTheOthersGoOn) {
  Start();
  for (const size_t size : {2U, 3U, 9U}) {
    const auto name = [size](size_t i) { return absl::StrCat("probe:", size, "-", i % size); };
    std::vector<std::pair<std::string, std::string>> ring(size);
    for (size_t i = 0; i < size; ++i) ring[i] = {name(i), name(i + 1)};
    BeginTurns(ring);
    ReleaseAll();
    cluster_.RunFor(Seconds(1));
    ASSERT_EQ(results_.size(), size);
    EXPECT_EQ(Cycles(), 1U) << absl::StrJoin(results_, "; ");
    std::string cycle;
    for (size_t i = 0; i <= size; ++i) absl::StrAppend(&cycle, i == 0 ? "" : " -> ", name(i));
    EXPECT_TRUE(LastErrorSays(cycle)) << last_error_;
    for (size_t i = 0; i < size; ++i) EXPECT_EQ(Read(name(i)), i == size - 1 ? "" : "relayed");
  }
}

TEST_F(IndependentAsksTest, ACycleIsFoundHoweverLateItsLastAskComes) {
  Start();
  for (const size_t first : {0U, 1U}) {
    BeginTurns({{"probe:a", "probe:b"}, {"probe:b", "probe:a"}});
    world_.held[first].release(absl::OkStatus());
    cluster_.RunFor(Seconds(2));
    EXPECT_TRUE(results_.empty());
    ReleaseAll();
    cluster_.RunFor(Seconds(1));
    EXPECT_EQ(results_.size(), 2U);
    EXPECT_EQ(Cycles(), 1U);
  }
}

TEST_F(IndependentAsksTest, AsksThatOnlyWaitInALineSucceed) {
  Start();
  BeginTurns({{"probe:a", "probe:b"}, {"probe:b", "probe:c"}, {"probe:d", "probe:b"}, {"probe:c", "probe:e"}});
  for (auto& turn : world_.held) {
    if (turn.actor != "probe:c") turn.release(absl::OkStatus());
  }
  cluster_.RunFor(Seconds(2));
  EXPECT_TRUE(results_.empty());
  ReleaseAll();
  cluster_.RunFor(Seconds(1));
  std::ranges::sort(results_);
  EXPECT_EQ(results_, (std::vector<std::string>{"", "relayed", "relayed", "relayed"}));
}

TEST_F(SlowHandlerTest, ALateTurnFailsAndIsToldAndLeavesNothingBehind) {
  world_.options.turn_timeout = Seconds(2);
  Start();
  EXPECT_EQ(Ask(HoldCall("probe:a")), "APPLICATION DELIVERED");
  EXPECT_TRUE(absl::IsDeadlineExceeded(last_error_) && LastErrorSays("time limit of 2s")) << last_error_;
  ASSERT_EQ(world_.held.size(), 1U);
  EXPECT_TRUE(world_.held[0].stop.stop_requested());
  world_.held[0].release(absl::OkStatus());
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Act("probe:a", "append: 'a'"), "a");
}

TEST_F(SlowHandlerTest, AHungHandlerRunsOnceAndItsMessageBecomesADeadLetter) {
  world_.options.turn_timeout = Seconds(1);
  Start();
  ASSERT_EQ(Tell(HoldCall("probe:a")), "accepted");
  ASSERT_EQ(Tell(ActCall("probe:a", "append: 'next'")), "accepted");
  EXPECT_EQ(AwaitStored("probe:a", "next"), "next");
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
  EXPECT_EQ(world_.held.size(), 1U);
}

TEST_F(SlowHandlerTest, AHandlerIsToldWhenItsOwnerIsGone) {
  world_.options.turn_timeout = Minutes(5);
  hosts_ = {"n3"};
  Start();
  const std::string actor = FindActor("probe", [&](const auto& each) { return cluster_.OwnerOf(each) == "n1"; });
  ASSERT_EQ(Tell(HoldCall(actor)), "accepted");
  AwaitHeld(1);
  cluster_.Kill("n1");
  EXPECT_TRUE(cluster_.Eventually([&] { return world_.held[0].stop.stop_requested(); }));
  cluster_.RunFor(Seconds(20));
  EXPECT_EQ(world_.held.size(), 1U) << "the next run waits for this one";
  world_.held[0].release(absl::OkStatus());
  AwaitHeld(2);
  EXPECT_EQ(Head(actor).inbox().failures(), 0U);
  EXPECT_FALSE(world_.held[1].stop.stop_requested());
  for (test::probe::HeldTurn& turn : world_.held) turn.release(absl::OkStatus());
  EXPECT_EQ(AwaitStored(actor, "held"), "held");
}

TEST_F(SlowHandlerTest, OnlyTheMessageThatCrashesItsNodeBecomesADeadLetter) {
  hosts_ = {"n3"};
  Start();
  std::vector<std::string> actors;
  for (int i = 0; actors.size() < 5; ++i) {
    if (cluster_.OwnerOf(absl::StrCat("probe:", i)) == "n1") actors.push_back(absl::StrCat("probe:", i));
  }
  for (const std::string& actor : actors) ASSERT_EQ(Tell(HoldCall(actor)), "accepted");
  const std::string poisoned = actors.front();
  const auto settled = [&] {
    cluster_.RunFor(Seconds(1));
    const bool crashes = std::ranges::count(world_.held, poisoned, &test::probe::HeldTurn::actor) > 0;
    if (crashes) cluster_.Kill("n3");
    for (auto& turn : std::exchange(world_.held, {})) turn.release(absl::OkStatus());
    if (crashes) cluster_.Start("n3");
    return CountRows("q") == 0;
  };
  ASSERT_TRUE(cluster_.Eventually(settled, Minutes(5)));
  for (const std::string& actor : actors) EXPECT_EQ(Stored(actor), actor == poisoned ? "" : "held") << actor;
  EXPECT_EQ(CountRows("x"), 1U);
}

TEST_F(SlowHandlerTest, ARetryPolicyLimitsTheAttempts) {
  world_.options.retry = {.max_attempts = 8, .initial_backoff = Seconds(1), .backoff_multiplier = 1};
  world_.broken = true;
  Start();
  Tell(ActCall("probe:a", "append: 'a' fragile: true"));
  cluster_.RunFor(Seconds(6.5));
  EXPECT_EQ(Head("probe:a").dead_letters(), 0U);
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
  EXPECT_EQ(Runs("a"), 8U);
}

TEST_F(SlowHandlerTest, ARetryPolicysTimeOutlastsARestart) {
  world_.options.retry = {.max_duration = Minutes(2), .max_backoff = Seconds(5)};
  world_.broken = true;
  Start();
  Tell(ActCall("probe:a", "append: 'a' fragile: true"));
  cluster_.RunFor(Seconds(60));
  RestartAll();
  cluster_.RunFor(Seconds(30));
  EXPECT_EQ(Head("probe:a").dead_letters(), 0U);
  EXPECT_GT(Runs("a"), 15U);
  cluster_.RunFor(Seconds(35));
  EXPECT_EQ(Head("probe:a").dead_letters(), 1U);
}

TEST_F(SlowHandlerTest, AReminderThatIsRetriedLaterOutlastsAnHoursOutage) {
  world_.broken = true;
  Start();
  Act("probe:a", "reminders { name: 'r' after_ms: 100 act { append: 'paid' fragile: true retry_after_ms: 60000 } }");
  for (int minute = 0; minute < 60; ++minute) {
    cluster_.ShiftWallClocks(Seconds(50));
    cluster_.RunFor(Seconds(10));
  }
  EXPECT_GT(Runs("paid"), 25U);
  EXPECT_EQ(Act("probe:a", "append: 'asked'"), "asked");
  EXPECT_EQ(Act("probe:a", "fragile: true retry_after_ms: 1"), "APPLICATION DELIVERED");
  world_.broken = false;
  cluster_.RunFor(Seconds(10));
  EXPECT_EQ(AwaitStored("probe:a", "asked,paid"), "asked,paid");
  EXPECT_EQ(Head("probe:a").dead_letters(), 0U);
}

TEST_F(SlowHandlerTest, AnIdempotencyKeyStoresNoTransientErrorAndItsTurnsShareAnId) {
  Start();
  const actor::v1::Call call = WithKey(ActCall("probe:a", "append: 'a' fragile: true"), "k");
  world_.broken = true;
  EXPECT_EQ(Ask(call), "APPLICATION DELIVERED");
  world_.broken = false;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Ask(call), "a");
  const actor::v1::Call refused = WithKey(ActCall("probe:a", "append: 'refused' fail: 9"), "l");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Ask(refused), "APPLICATION DELIVERED");
  EXPECT_EQ(Runs("refused"), 1U);
  for (const char* actor : {"probe:a", "probe:a", "visitor:a", "visitor:a"}) Act(actor, "");
  const std::vector<std::string>& ids = world_.message_ids;
  ASSERT_EQ(ids.size(), 7U);
  EXPECT_EQ(ids[0], ids[1]);
  EXPECT_EQ(std::set(ids.begin(), ids.end()).size(), 6U);
  EXPECT_EQ(std::ranges::count(ids, ""), 0);
}

TEST_F(SlowHandlerTest, ALateDuplicateOfACallWithAKeyDoesNotRunAfterItsTransientError) {
  Start();
  actor::v1::Call call = WithKey(ActCall("probe:a", "append: 'a' fragile: true"), "k");
  *call.mutable_request_id() = CallIdOf(7, 1, 1);
  const actor::v1::Call duplicate = call;
  world_.broken = true;
  EXPECT_EQ(Ask(call), "APPLICATION DELIVERED");
  world_.broken = false;
  EXPECT_EQ(Ask(duplicate), "APPLICATION DELIVERED");
  *call.mutable_request_id() = CallIdOf(7, 2, 2);
  EXPECT_EQ(Ask(call), "a");
  EXPECT_EQ(Ask(duplicate), "a");
  EXPECT_EQ(Runs("a"), 2U);
}

TEST_F(SlowHandlerTest, AMessageGoesToTheNodeThatHasItsHandler) {
  world_.nodes_without_relay = {"n1", "n2"};
  Start();
  via_ = "n1";
  Act("probe:b", "append: 'b'");
  const auto on_old_node = [&](const auto& actor) { return cluster_.OwnerOf(actor) == "n1"; };
  const std::string durable = FindActor("probe", on_old_node);
  EXPECT_EQ(Ask(RelayCall(durable, "actor: 'probe:b'")), "b");
  EXPECT_EQ(Tell(RelayCall(durable, "actor: 'probe:b'")), "accepted");
  EXPECT_EQ(Act(durable, "append: 'a'"), "relayed,relayed,a");
  // Its instance stays where that message has taken it.
  const std::string visitor = FindActor("visitor", on_old_node);
  EXPECT_EQ(Ask(RelayCall(visitor, "actor: 'probe:b'")), "b");
  EXPECT_EQ(Ask(CallTo(visitor, test::probe::Stranger())), "UNKNOWN_MESSAGE NOT_DELIVERED");
  EXPECT_EQ(Act(visitor, "append: 'a'"), "relayed,a");
}

}  // namespace
}  // namespace troupe::sim
