// A test that calls the services of simulated nodes one request at a time.
#ifndef TROUPE_TESTS_SIM_HARNESS_CLUSTER_FIXTURE_H_
#define TROUPE_TESTS_SIM_HARNESS_CLUSTER_FIXTURE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

class ClusterFixture : public ::testing::Test {
 protected:
  static constexpr Duration kTimeout = absl::Seconds(5);

  explicit ClusterFixture(uint64_t seed = 1) : cluster_(seed) {}

  template <typename Condition>
  bool Eventually(Condition condition, Duration limit = absl::Minutes(1)) {
    const Instant deadline = cluster_.simulator().Now() + limit;
    while (!condition()) {
      if (cluster_.simulator().Now() > deadline) return false;
      cluster_.simulator().RunFor(absl::Milliseconds(50));
    }
    return true;
  }

  template <typename Result>
  absl::StatusOr<Result> Await(Future<Result> future) {
    std::optional<absl::StatusOr<Result>> result;
    std::move(future).Then([&](absl::StatusOr<Result> outcome) { result = std::move(outcome); });
    cluster_.simulator().RunUntil([&] { return result.has_value(); }, 2 * kTimeout);
    return std::move(result).value_or(absl::InternalError("no response"));
  }

  template <typename Service, typename Request, typename Response>
  absl::StatusOr<Response> Call(Service& service, void (Service::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    auto [future, reply] = MakeFuture<Response>();
    (service.*method)(request, kTimeout,
                      [&reply = reply](absl::StatusOr<Response> response) { reply(std::move(response)); });
    return Await(std::move(future));
  }

  void Start(const std::vector<std::string>& nodes) {
    for (const std::string& node : nodes) cluster_.Start(node);
    ASSERT_TRUE(Eventually(
        [&] { return std::ranges::all_of(nodes, [&](const std::string& node) { return cluster_.ready(node); }); }));
  }
  void StartThree() {
    Start({"n1", "n2", "n3"});
    ASSERT_TRUE(Eventually([&] { return cluster_.NodesMayFail("n1") == 1; }));
  }

  Router& RouterOn(const std::string& node) { return cluster_.node(node)->kv().router(); }

  SimCluster cluster_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_CLUSTER_FIXTURE_H_
