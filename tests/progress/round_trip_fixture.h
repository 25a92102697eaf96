// Counts the round trips between nodes that a call waits for, one after the other. Links are slow and all else is fast,
// so that count is the call's duration. Calls enter at a node without replicas, which is the worst case: each request
// takes one round trip to its shard's leader, and one from there to a quorum.
#ifndef TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_
#define TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_

#include <cmath>
#include <memory>
#include <string>

#include "tests/sim/cluster_fixture.h"
#include "tests/sim/steady_disk.h"

namespace troupe::sim {

class RoundTripFixture : public ClusterFixture {
 protected:
  static constexpr Duration kRoundTrip = absl::Milliseconds(100);

  RoundTripFixture() {
    cluster_.shards = 16;
    cluster_.max_log_bytes = 64 << 20;
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    cluster_.placement = [](const std::string& name) { return PlacementSettings{.storage = name != "entry"}; };
    for (const char* name : {"n1", "n2", "n3"}) cluster_.sync_times[name] = absl::ZeroDuration();
  }

  void SetUp() override {
    StartThree();
    Start({"entry"});
    // The leaders spread over the nodes.
    cluster_.simulator().RunFor(absl::Seconds(20));
    cluster_.SetRoundTrip(kRoundTrip);
    // Each node's next read finds out that its links have become slow.
    ASSERT_TRUE(Call(entry().kv(), &KvService::List, {}).ok());
  }

  TroupeNode& entry() { return *cluster_.node("entry"); }

  // `calls` runs the simulation until its calls are answered.
  template <typename Calls>
  int RoundTripsOf(Calls calls) {
    const Instant began = cluster_.simulator().Now();
    calls();
    return static_cast<int>(std::lround(absl::FDivDuration(cluster_.simulator().Now() - began, kRoundTrip)));
  }

  // The call must succeed.
  template <typename Service, typename Request, typename Response>
  int RoundTripsOf(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                   const Request& request) {
    return RoundTripsOf([&] { EXPECT_EQ(Call(service, method, request).status(), absl::OkStatus()); });
  }
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ROUND_TRIP_FIXTURE_H_
