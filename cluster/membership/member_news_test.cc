#include "cluster/membership/member_news.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

using Kind = swim::Event::Kind;

// Loses the node n2 three times within a minute, and finds it again. Each time it is a later run by `later`.
size_t ProblemsAfterThreeLosses(uint64_t later) {
  Health health;
  MemberNews news(health);
  swim::Member n2{.node = {{"n2", "two", 7}, "host:1"}};
  Instant now = Instant::FromNanos(1);
  for (int i = 0; i < 3; ++i) {
    news.Tell(now = now + absl::Seconds(10), {.kind = Kind::kDied, .member = n2}, "c1");
    n2.node.generation += later;
    news.Tell(now = now + absl::Seconds(10), {.kind = Kind::kJoined, .member = n2}, "c1");
  }
  return health.Problems().size();
}

TEST(MemberNewsTest, AMemberThatIsLostAndFoundAgainAndAgainIsAProblem) { EXPECT_EQ(ProblemsAfterThreeLosses(0), 1u); }

TEST(MemberNewsTest, AMemberThatIsStartedAgainAndAgainIsNone) { EXPECT_EQ(ProblemsAfterThreeLosses(1), 0u); }

TEST(MemberNewsTest, AMemberThatIsSteadyForAMinuteIsOnlyAWarningUntilItFlapsAgain) {
  Health health;
  MemberNews news(health);
  const swim::Member n2{.node = {{"n2", "two", 7}, "host:1"}};
  Instant now = Instant::FromNanos(1);
  const auto flap = [&] {
    news.Tell(now, {.kind = Kind::kSuspected, .member = n2}, "c1");
    news.Tell(now, {.kind = Kind::kRefuted, .member = n2}, "c1");
  };
  const auto findings_after = [&](Duration time) {
    health.Look(now = now + time);
    return std::to_string(health.Problems().size()) + " problems, " + std::to_string(health.Warnings().size()) +
           " warnings";
  };
  for (int i = 0; i < 3; ++i) flap();
  EXPECT_EQ(findings_after(absl::Seconds(59)), "1 problems, 0 warnings");
  EXPECT_EQ(findings_after(absl::Seconds(1)), "0 problems, 1 warnings");
  flap();
  EXPECT_EQ(findings_after(absl::Seconds(1)), "1 problems, 0 warnings");
  EXPECT_EQ(findings_after(absl::Minutes(9)), "0 problems, 1 warnings");
  EXPECT_EQ(findings_after(absl::Minutes(1)), "0 problems, 0 warnings");
}

}  // namespace
}  // namespace troupe
