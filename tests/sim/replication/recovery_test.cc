// Scripted outages: what happens to TTLs and retries when a quorum is lost, and to data when a volume is.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/restore.h"
#include "tests/sim/harness/copies.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {
namespace {

using absl::Seconds;
using ::testing::HasSubstr;

constexpr const char* kNodes[] = {"n1", "n2", "n3"};
constexpr int kKeys = 64;  // some in every shard

class Scenario : public ::testing::TestWithParam<uint64_t> {
 protected:
  void Wait(Duration duration) { cluster_.simulator().RunFor(duration); }
  bool Await(const std::function<bool()>& condition) {
    for (int i = 0; i < 1200; ++i, Wait(absl::Milliseconds(100))) {
      if (condition()) return true;
    }
    return false;
  }
  bool AwaitHealth() {
    return Await([&] { return cluster_.NodesMayFail("n2") == 1 && DifferenceOfCopies(cluster_.disks()).empty(); });
  }
  void StartAll() {
    for (const char* node : kNodes) cluster_.Start(node);
  }
  int KeysWith(const std::string& node, const std::string& value) {
    int found = 0;
    for (int i = 0; i < kKeys; ++i) found += cluster_.Get(node, absl::StrCat("key", i)) == value;
    return found;
  }

  SimCluster cluster_{GetParam()};
};

class QuorumLossTest : public Scenario {
 protected:
  void SetUp() override {
    StartAll();
    ASSERT_TRUE(AwaitHealth());
    Wait(Seconds(10));
  }

  void SetKeysFor40s() {
    Plan plan;
    for (int i = 0; i < kKeys; ++i) plan.push_back({Seconds(0), "n1", "set-ttl", {absl::StrCat("key", i), "40s"}});
    set_at_ = cluster_.simulator().Now();
    for (const Operation& write : cluster_.Run(plan)) ASSERT_EQ(write.status, absl::OkStatus());
  }

  void ExpectExpiryBetween(Duration earliest, Duration latest) {
    Wait(set_at_ + (earliest - absl::Milliseconds(300)) - cluster_.simulator().Now());
    EXPECT_EQ(KeysWith("n2", "40s"), kKeys);
    Wait(set_at_ + latest - cluster_.simulator().Now());
    EXPECT_EQ(KeysWith("n2", "<NOT_FOUND>"), kKeys);
  }

  // Afterwards n1 and n2 have a quorum, and n3, which has counted more time than they, is about to return.
  void LetN3RunAlone(Duration duration) {
    for (const char* node : {"n1", "n2"}) cluster_.Kill(node);
    Wait(duration);
    cluster_.Freeze("n3", Seconds(8));
    StartAll();
    Wait(Seconds(5));
  }

  int64_t IncrementUnderOneId() {
    kv::v1::IncrementRequest request;
    request.set_key("counter");
    request.set_by(1);
    request.mutable_request_id()->set_client(std::string(16, 'c'));
    request.mutable_request_id()->set_sequence(1);
    request.mutable_request_id()->set_first_unacked(1);
    std::optional<int64_t> value;
    cluster_.node("n1")->kv().Increment(request, Seconds(5),
                                        [&](const auto& sum) { value = sum.ok() ? sum->value() : -1; });
    Await([&] { return value.has_value(); });
    return value.value_or(-1);
  }

  Instant set_at_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, QuorumLossTest, ::testing::Values(1, 2));

TEST_P(QuorumLossTest, ANodeThatRanAloneDoesNotShortenLaterTtls) {
  LetN3RunAlone(Seconds(50));
  SetKeysFor40s();
  ExpectExpiryBetween(Seconds(40), Seconds(41));
}

TEST_P(QuorumLossTest, PausedLeadersThatKeepTheirTermDoNotShortenLaterTtls) {
  for (const char* node : {"n1", "n2"}) cluster_.Freeze(node, Seconds(55));
  cluster_.Isolate("n3");
  Wait(Seconds(60));
  SetKeysFor40s();
  cluster_.Heal();
  ExpectExpiryBetween(Seconds(40), Seconds(41));
}

TEST_P(QuorumLossTest, ARestartDoesNotBringBackTheTimeThatANodeCountedAlone) {
  LetN3RunAlone(Seconds(50));
  SetKeysFor40s();
  Wait(Seconds(10));
  for (const char* node : kNodes) cluster_.Kill(node);
  StartAll();
  ExpectExpiryBetween(Seconds(40), Seconds(42));
}

TEST_P(QuorumLossTest, ARetryIsAppliedOnceAfterANodeThatRanAloneReturns) {
  LetN3RunAlone(Seconds(150));
  EXPECT_EQ(IncrementUnderOneId(), 1);
  Wait(Seconds(20));
  EXPECT_EQ(IncrementUnderOneId(), 1);
}

TEST_P(QuorumLossTest, TimeCountsWhileAnyReplicaRuns) {
  SetKeysFor40s();
  cluster_.Kill("n3");
  Wait(Seconds(15));
  cluster_.Kill("n1");
  Wait(Seconds(15));
  cluster_.Start("n3");
  ExpectExpiryBetween(Seconds(40), Seconds(41));
}

TEST_P(QuorumLossTest, TimeStopsWhileNoReplicaRuns) {
  SetKeysFor40s();
  Wait(Seconds(30));
  for (const char* node : kNodes) cluster_.Kill(node);
  Wait(Seconds(100));
  StartAll();
  ExpectExpiryBetween(Seconds(140), Seconds(142));
}

using SlowTransferTest = Scenario;
INSTANTIATE_TEST_SUITE_P(Seeds, SlowTransferTest, ::testing::Values(1));

TEST_P(SlowTransferTest, CompletesThoughEachPieceWaitsLongerThanTheTimeout) {
  cluster_.snapshot_rate = 4 << 10;
  cluster_.max_log_bytes = 64 << 10;  // enough that no shard needs a second snapshot
  cluster_.Start("n1");
  const std::string value(8 << 10, 'v');
  for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("key", i), value).ok());
  StartAll();
  Wait(Seconds(size_t{2} * kKeys * value.size() / cluster_.snapshot_rate));
  EXPECT_TRUE(AwaitHealth());
}

class LostVolumeTest : public Scenario {
 protected:
  // Each shard takes several pieces to transfer, and all of them several seconds.
  void SetUp() override {
    cluster_.snapshot_rate = 1 << 20;
    cluster_.Start("n1");
    for (int i = 0; i < kKeys; ++i) ASSERT_TRUE(cluster_.Set("n1", absl::StrCat("key", i), value_).ok());
    Wait(Seconds(1));
    StartAll();
  }

  bool AwaitTransfer() {
    const uint64_t before = cluster_.network().bytes_sent(Lane::kBulk);
    return Await([&] { return cluster_.network().bytes_sent(Lane::kBulk) > before + value_.size(); });
  }
  size_t VotersKnownToN2(ShardId shard) {
    const auto& logs = cluster_.disks()[1]->logs->now().logs;
    if (!logs.contains(shard)) return 0;
    return MembersOf({.start = logs.at(shard).copy.start, .entries = logs.at(shard).entries}).voters.size();
  }
  void RestartEmpty(const std::string& node) {
    cluster_.Wipe(node);
    cluster_.Start(node);
  }
  void RestartOnOtherVolume(const std::string& node) {
    cluster_.Remount(node);
    cluster_.Start(node);
  }
  void ExpectAllKeysWithout(const std::string& node) {
    ASSERT_TRUE(AwaitHealth()) << DifferenceOfCopies(cluster_.disks());
    cluster_.Kill(node);
    EXPECT_EQ(KeysWith("n2", value_), kKeys);
  }

  const std::string value_ = std::string(100'000, 'v');
};
INSTANTIATE_TEST_SUITE_P(Seeds, LostVolumeTest, ::testing::Range<uint64_t>(1, 7));

TEST_P(LostVolumeTest, ANodeWipedDuringATransferGetsTheRightShards) {
  ASSERT_TRUE(AwaitHealth());
  RestartEmpty("n3");
  ASSERT_TRUE(AwaitTransfer());
  RestartEmpty("n3");
  Wait(Seconds(30));
  ASSERT_EQ(DifferenceOfCopies(cluster_.disks()), "");  // before the periodic comparison can repair anything
  ExpectAllKeysWithout("n1");
}

TEST_P(LostVolumeTest, TheOnlyCompleteReplicaCanReturn) {
  ASSERT_TRUE(Await([&] { return VotersKnownToN2(kMapShard) == 3; }));
  size_t fewest_voters = 3;
  for (const ShardId shard : cluster_.shard_map().shards())
    fewest_voters = std::min(fewest_voters, VotersKnownToN2(shard));
  ASSERT_EQ(fewest_voters, 1);
  RestartEmpty("n1");
  Wait(Seconds(20));
  EXPECT_THAT(cluster_.node("n1")->health().Problems()["replacement"].remedy, HasSubstr("previous data directory"));
  RestartOnOtherVolume("n1");
  Wait(Seconds(5));
  ASSERT_EQ(cluster_.refused("n1"), "");
  ExpectAllKeysWithout("n1");
}

TEST_P(LostVolumeTest, AVolumeCanReturnUntilEveryShardHasRemovedIt) {
  ASSERT_TRUE(AwaitHealth());
  RestartEmpty("n3");
  ASSERT_TRUE(Await([&] { return cluster_.snapshots("n3") >= 2; }));
  RestartOnOtherVolume("n3");
  Wait(Seconds(5));
  ASSERT_EQ(cluster_.refused("n3"), "");
  ASSERT_TRUE(AwaitHealth());

  RestartOnOtherVolume("n3");  // the half-filled volume takes over after all
  Wait(Seconds(5));
  ExpectAllKeysWithout("n1");
  cluster_.Start("n1");
  RestartOnOtherVolume("n3");
  ASSERT_TRUE(Await([&] { return !cluster_.up("n3"); }));
  EXPECT_THAT(cluster_.refused("n3"), HasSubstr("that of a former n3"));
}

}  // namespace
}  // namespace troupe::sim
