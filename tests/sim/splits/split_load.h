// Keeps requests in flight while shards split. Nothing is retried, so any error that a split causes shows.
#ifndef TROUPE_TESTS_SIM_SPLITS_SPLIT_LOAD_H_
#define TROUPE_TESTS_SIM_SPLITS_SPLIT_LOAD_H_

#include <functional>
#include <list>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {

// Each client makes one call at a time, through n1, n2 and n3 in turn.
class SplitLoad {
 public:
  explicit SplitLoad(ActorCluster& cluster) : cluster_(cluster) {}

  // `number` counts the client's calls from 1.
  template <typename Response>
  void AddClient(std::function<void(TroupeNode& node, int number, Done<Response> done)> call,
                 std::function<void(int number, const Response& response)> check = nullptr) {
    std::function<void(int)>& step = clients_.emplace_back();
    step = [this, &step, call = std::move(call), check = std::move(check)](int number) {
      call(*cluster_.node(absl::StrCat("n", 1 + number % 3)), number,
           [this, &step, &check, number](const absl::StatusOr<Response>& response) {
             EXPECT_TRUE(response.ok()) << response.status();
             if (response.ok() && check != nullptr) check(number, *response);
             if (stopping_ || ::testing::Test::HasFailure()) {
               ++stopped_;
             } else {
               cluster_.After(absl::Microseconds(500), [&step, number] { step(number + 1); });
             }
           });
    };
  }

  // Starts the clients, splits, and runs until their last calls have ended.
  void SplitTo(int shards) {
    // As many calls meet each seal, and far fewer need simulating in between.
    cluster_.SetRoundTrip(absl::Milliseconds(10));
    for (const auto& step : clients_) step(1);
    EXPECT_TRUE(cluster_.SplitTo(shards));
    stopping_ = true;
    EXPECT_TRUE(cluster_.Eventually([this] { return stopped_ == clients_.size(); }));
  }

 private:
  ActorCluster& cluster_;
  std::list<std::function<void(int)>> clients_;
  bool stopping_ = false;
  size_t stopped_ = 0;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_SPLITS_SPLIT_LOAD_H_
