#include <cstdint>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/patterns/test_actors.h"

namespace troupe::patterns_test {
namespace {

class VolatileTally : public VirtualActor {
 public:
  Digest Handle(const GetDigest&, Context&) {
    digest_.set_events(digest_.events() + 1);
    return digest_;
  }

 private:
  Digest digest_;
};

class NamedTally : public Actor<NamedTally> {
 public:
  static Digest Handle(const GetDigest&, Context&) { return {}; }
};

TEST(TestClusterTest, KillingTheOwnerLosesOnlyWhatIsNotDurable) {
  TestCluster cluster(TallyApp().Virtual<VolatileTally, GetDigest>("volatile"));
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(2)), Succeeds());
  EXPECT_EQ(cluster.Ask("volatile:a", GetDigest()).value().events(), 1);
  EXPECT_EQ(cluster.Ask("volatile:a", GetDigest()).value().events(), 2);

  const std::string owner = cluster.OwnerOf("volatile:a");
  cluster.Kill(owner);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.OwnerOf("volatile:a") != owner; }));
  EXPECT_EQ(cluster.Ask("volatile:a", GetDigest()).value().events(), 1);
  EXPECT_EQ(cluster.Ask("tally:a", GetDigest()).value().events(), 2);
}

TEST(TestClusterTest, AnIsolatedOwnerIsReplaced) {
  TestCluster cluster(TallyApp());
  const std::string owner = cluster.OwnerOf("tally:a");
  cluster.Isolate(owner);
  EXPECT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  EXPECT_NE(cluster.OwnerOf("tally:a"), owner);
}

TEST(TestClusterTest, CallsFailByTheirDeadlineUntilTheClusterHeals) {
  TestCluster cluster(TallyApp());
  for (const std::string& node : cluster.nodes()) cluster.Kill(node);
  const absl::Time start = cluster.Now();
  EXPECT_THAT(cluster.Ask("tally:a", RecordOf(1), {.timeout = absl::Seconds(7)}),
              FailsWith(absl::StatusCode::kUnavailable, "no node is up"));
  EXPECT_EQ(cluster.Now() - start, absl::Seconds(7));
  EXPECT_FALSE(cluster.RunUntilIdle(absl::Seconds(1)));
  EXPECT_THROW(cluster.Events("tally:a"), std::runtime_error);
  cluster.Heal();
  EXPECT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
}

TEST(TestClusterTest, MistakesAreReported) {
  EXPECT_THROW(TestCluster(App(), /*seed=*/1, /*nodes=*/0), std::invalid_argument);
  EXPECT_THROW(TestCluster(TallyApp().Virtual<VolatileTally, GetDigest>("tally")), std::runtime_error);
  TestCluster cluster(TallyApp(), /*seed=*/1, /*nodes=*/1);
  EXPECT_THROW(cluster.Kill("n2"), std::runtime_error);
  EXPECT_THROW(cluster.DeadLetters("tally"), std::runtime_error);
  EXPECT_THAT(cluster.Ask("talley:a", RecordOf(1)), FailsWith(absl::StatusCode::kNotFound, "talley"));
}

TEST(TestClusterTest, NamedActorsStartWithTheirNodes) {
  TestCluster cluster(App().Named<NamedTally, GetDigest>("named"), /*seed=*/1, /*nodes=*/1);
  EXPECT_THAT(cluster.Ask("named", GetDigest()), Succeeds());
  cluster.RestartAll();
  EXPECT_THAT(cluster.Ask("named", GetDigest()), Succeeds());
}

TEST(TestClusterTest, OneNodeOfFiveCanHostAType) {
  TestCluster cluster(App(), /*seed=*/1, /*nodes=*/5);
  cluster.Deploy("n5", TallyApp());
  cluster.RunFor(absl::Seconds(5));
  for (int i = 0; i < 5; ++i) EXPECT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  EXPECT_EQ(cluster.Events("tally:a").size(), 5);
}

TEST(TestClusterTest, OnCommitSeesEachCommitOnceAndNoRead) {
  TestCluster cluster(TallyApp());
  int commits = 0;
  cluster.OnCommit("tally:a", [&] { ++commits; });
  for (int i = 1; i <= 3; ++i) {
    ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
    EXPECT_EQ(commits, i);
    ASSERT_THAT(cluster.Ask("tally:a", GetDigest()), Succeeds());
    ASSERT_THAT(cluster.Ask("tally:b", RecordOf(1)), Succeeds());
  }
  cluster.OnCommit("tally:a", nullptr);
  ASSERT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
  EXPECT_EQ(commits, 3);
}

TEST(TestClusterTest, TheSeedDecidesTheFaults) {
  const auto times = [](uint64_t seed) {
    TestCluster cluster(TallyApp(), seed);
    cluster.StartFaults();
    std::vector<absl::Time> answered;
    std::set<std::string> owners;
    for (int i = 0; i < 30; ++i) {
      EXPECT_THAT(cluster.Ask("tally:a", RecordOf(1)), Succeeds());
      answered.push_back(cluster.Now());
      owners.insert(cluster.OwnerOf("tally:a"));
      cluster.RunFor(absl::Seconds(1));
    }
    EXPECT_GT(owners.size(), 1);
    return answered;
  };
  const std::vector<absl::Time> first = times(1);
  EXPECT_EQ(times(1), first);
  EXPECT_NE(times(2), first);
}

}  // namespace
}  // namespace troupe::patterns_test
