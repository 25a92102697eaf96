// How the time of a failover depends on the round trip. The output has the figures for the manual.
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/progress/steady_writer.h"
#include "tests/sim/harness/cluster_fixture.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

// The parameters are the round trip in milliseconds, and the seed.
class FailoverTimeTest : public ClusterFixture, public ::testing::WithParamInterface<std::tuple<int, int>> {
 protected:
  FailoverTimeTest() : ClusterFixture(std::get<1>(GetParam())) {
    cluster_.shards = 64;
    cluster_.max_log_bytes = 64 << 20;
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
  }

  void SetUp() override {
    StartThree();
    // The leaders spread over the nodes.
    cluster_.simulator().RunFor(absl::Seconds(15));
    cluster_.SetRoundTrip(round_trip_);
  }

  SteadyWriter::Load WritesToAllShards(Duration interval_per_shard) {
    SteadyWriter::Load load{.node = "n2", .interval = interval_per_shard / cluster_.shards};
    std::set<ShardId> shards;
    for (int i = 0; shards.size() < cluster_.shards; ++i) {
      const std::string key = absl::StrCat("key", i);
      if (shards.insert(RouterOn("n2").map().ShardOf(key)).second) load.keys.push_back(key);
    }
    return load;
  }

  uint64_t Elections() {
    uint64_t elections = 0;
    for (const char* node : {"n1", "n2", "n3"}) {
      elections += cluster_.node(node)->health().events().CountOf(NodeEvent::Kind::kElection);
    }
    return elections;
  }

  template <typename Fault>
  Duration SlowestWriteAround(Fault fault) {
    SteadyWriter writer(cluster_, WritesToAllShards(absl::Milliseconds(200)));
    cluster_.simulator().RunFor(absl::Seconds(1));
    fault();
    cluster_.simulator().RunFor(absl::Seconds(2));
    const Duration slowest = writer.Finish();
    std::cout << "round trip " << round_trip_ << ", slowest write " << absl::ToDoubleSeconds(slowest) << " s\n";
    return slowest;
  }

  // The manual promises 2 s up to a round trip of 150 ms.
  Duration Limit() const { return absl::Seconds(round_trip_ <= absl::Milliseconds(150) ? 2 : 3); }

  const Duration round_trip_ = absl::Milliseconds(std::get<0>(GetParam()));
};

TEST_P(FailoverTimeTest, AfterAKill) {
  EXPECT_LT(SlowestWriteAround([&] { cluster_.Kill("n1"); }), Limit());
}

// No connection is reset, so the others wait for their election timeouts.
TEST_P(FailoverTimeTest, AfterANodeFallsSilent) {
  EXPECT_LT(SlowestWriteAround([&] { cluster_.Isolate("n1"); }), Limit());
}

INSTANTIATE_TEST_SUITE_P(RoundTrips, FailoverTimeTest,
                         ::testing::Combine(::testing::Values(2, 40, 80, 150, 300), ::testing::Values(1)));

using StableLeadersTest = FailoverTimeTest;

TEST_P(StableLeadersTest, NoElectionHappensWithoutAFault) {
  const uint64_t before = Elections();
  // At the longer interval, shards become quiescent between two writes.
  for (const Duration interval : {absl::Milliseconds(500), absl::Seconds(4)}) {
    SteadyWriter writer(cluster_, WritesToAllShards(interval));
    cluster_.simulator().RunFor(absl::Seconds(10));
    EXPECT_LT(writer.Finish(), 3 * round_trip_);
  }
  EXPECT_EQ(Elections(), before);
}

INSTANTIATE_TEST_SUITE_P(RoundTrips, StableLeadersTest,
                         ::testing::Combine(::testing::Values(150, 300), ::testing::Values(1)));

}  // namespace
}  // namespace troupe::sim
