// The client side of the random runs.
#ifndef TROUPE_TESTS_SIM_HARNESS_ANY_NODE_CALLER_H_
#define TROUPE_TESTS_SIM_HARNESS_ANY_NODE_CALLER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

// Sends requests through any node that is up, and calls back outside of that node.
class AnyNodeCaller {
 public:
  static constexpr Duration kTimeout = absl::Seconds(2);

  // The nodes are n1 to n`nodes`.
  AnyNodeCaller(SimCluster& cluster, uint64_t nodes)
      : cluster_(cluster), nodes_(nodes), random_(cluster.simulator().StreamFor("clients")) {}

  Instant Now() const { return cluster_.simulator().Now(); }
  uint64_t Below(uint64_t bound) { return random_.Below(bound); }
  Duration Within(Duration length) { return length * static_cast<int64_t>(Below(1000)) / 1000; }
  void After(Duration delay, std::function<void()> action) {
    cluster_.simulator().At(Now() + delay, /*node=*/0, Simulator::Kind::kEvent, std::move(action));
  }

  template <typename Service, typename Request, typename Response, typename Callback>
  void Call(Service& (TroupeNode::*service)(), void (Service::*method)(const Request&, Duration, Done<Response>),
            const Request& request, Callback callback) {
    auto done = [this, callback](absl::StatusOr<Response> response) {
      After(response.ok() ? absl::ZeroDuration() : absl::Milliseconds(10),
            [callback, response] { callback(response); });
    };
    TroupeNode* node = AnyNode();
    if (node == nullptr) return done(absl::UnavailableError("no node is up"));
    ((node->*service)().*method)(request, kTimeout, done);
  }

  TroupeNode* AnyNode() {
    for (uint64_t first = Below(nodes_), i = 0; i < nodes_; ++i) {
      const std::string name = absl::StrCat("n", (first + i) % nodes_ + 1);
      if (cluster_.ready(name)) return cluster_.node(name);
    }
    return nullptr;
  }

 private:
  SimCluster& cluster_;
  const uint64_t nodes_;
  Random random_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_ANY_NODE_CALLER_H_
