// Three replicas that agree, while leaders and disks come and go.
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kvstore/replica/test_replicas.h"

namespace troupe {
namespace {

TEST(ThreeReplicasTest, AnAnsweredWriteSurvivesTheLeader) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    ReplicaCluster cluster(3, seed);
    ASSERT_TRUE(cluster.Set("k", "before").ok()) << seed;
    for (int round = 0; round < 3; ++round) {
      const int leader = cluster.Leader();
      ASSERT_NE(leader, 0) << seed;
      const std::string value = absl::StrCat("value ", round);
      ASSERT_TRUE(cluster.Write(leader, {"k", value, {}}).ok()) << seed;
      cluster.Kill(leader);
      const int next = cluster.Leader();
      ASSERT_NE(next, 0) << "nobody leads after the leader was killed, seed " << seed;
      EXPECT_EQ(cluster.Get(next, "k"), value) << seed;
      cluster.Start(leader);
    }
  }
}

TEST(ThreeReplicasTest, AFollowerRefusesAndNamesTheReason) {
  ReplicaCluster cluster(3, 1);
  const int leader = cluster.Leader();
  cluster.simulator().RunFor(absl::Seconds(1));
  const absl::Status refused = cluster.Write(leader % 3 + 1, {"k", "v", {}}).status();
  EXPECT_EQ(refused, absl::UnavailableError("shard/7 is led by another node; nothing was done"));
}

// The writes stood in the log of a leader that nobody heard. Another leader's entries took the places of the first
// ones, and nothing has come after these yet. So none of the writes ever happened.
TEST(ThreeReplicasTest, WritesWhosePlacesAreTakenAreCertainlyNotDone) {
  ReplicaCluster cluster(3, 1);
  const int old = cluster.Leader();
  cluster.Cut(old);
  std::vector<absl::Status> answers;
  for (int i = 0; i < 5; ++i) {
    cluster.replica(old).Ask(OneWrite({"k", "lost", {}}), absl::Minutes(1)).Then([&](auto outcome) {
      answers.push_back(outcome.status());
    });
    cluster.simulator().RunFor(absl::Milliseconds(10));
  }
  const int next = cluster.Leader();
  ASSERT_NE(next, 0);
  ASSERT_TRUE(cluster.Write(next, {"k", "kept", {}}).ok());
  cluster.Heal();
  EXPECT_TRUE(cluster.simulator().RunUntil([&] { return answers.size() == 5; }, absl::Seconds(20)));
  for (const absl::Status& answer : answers) {
    EXPECT_EQ(answer, absl::UnavailableError("another leader took over shard/7 first; nothing was done"));
  }
  EXPECT_EQ(cluster.Get(next, "k"), "kept");
}

TEST(ThreeReplicasTest, NothingThatWasAnsweredIsLostWhileNodesComeAndGo) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    ReplicaCluster cluster(3, seed);
    Random random(seed);
    std::map<std::string, std::string> answered;
    for (int i = 0; i < 60; ++i) {
      const std::string key = absl::StrCat("k", random.Below(5));
      const absl::StatusOr<WriteOutcome> written = cluster.Set(key, absl::StrCat(i));
      ASSERT_TRUE(written.ok()) << written.status() << ", seed " << seed;
      answered[key] = absl::StrCat(i);
      if (random.Below(5) > 0) continue;
      const int id = 1 + static_cast<int>(random.Below(3));
      cluster.Kill(id);
      if (random.Below(2) == 0) cluster.simulator().RunFor(absl::Milliseconds(random.Below(2000)));
      cluster.Start(id);
    }
    const int leader = cluster.Leader();
    ASSERT_NE(leader, 0) << seed;
    for (const auto& [key, value] : answered) EXPECT_EQ(cluster.Get(leader, key), value) << key << ", seed " << seed;
  }
}

// Reads wait for a blocking thread, while the install drops the state that they were going to read.
TEST(ThreeReplicasTest, FollowerReadsFindTheirKeyDuringASnapshotInstall) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    ReplicaCluster cluster(3, seed, kAllSlots, {.blocking_max = absl::Milliseconds(30)});
    ASSERT_TRUE(cluster.Set("k", "v").ok());
    const int leader = cluster.Leader();
    const int follower = leader % 3 + 1;
    cluster.simulator().RunFor(absl::Seconds(1));
    cluster.Cut(follower);
    ASSERT_TRUE(cluster.Write(leader, {"later", "v", {}}).ok());
    cluster.simulator().RunFor(absl::Seconds(1));
    cluster.CutLog(leader, /*flush_first=*/true);
    cluster.simulator().RunFor(absl::Seconds(1));
    cluster.Heal();

    constexpr int kRounds = 500;
    int gets = 0, scans = 0;
    const Freshness session{.min_revision = 1};
    for (int i = 0; i < kRounds; ++i) {
      const Address<Replica> replica = cluster.replica(follower);
      replica.Ask(ReadKey{.key = "k", .freshness = session}, absl::Seconds(1)).Then([&](const auto& read) {
        gets += read.ok() && read->record.has_value();
      });
      const ScanShard scan{.request = {.prefix = "k", .max_entries = 9, .max_bytes = 99}, .freshness = session};
      replica.Ask(scan, absl::Seconds(1)).Then([&](const auto& page) { scans += page.ok() && !page->entries.empty(); });
      cluster.simulator().RunFor(absl::Milliseconds(4));
    }
    cluster.simulator().RunFor(absl::Seconds(1));
    ASSERT_NE(cluster.disk(follower).disk().logs.Copies().at(kShard).state, StateId(1)) << "no snapshot, seed " << seed;
    EXPECT_EQ(gets, kRounds) << "seed " << seed;
    EXPECT_EQ(scans, kRounds) << "seed " << seed;
  }
}

}  // namespace
}  // namespace troupe
