// A simulated cluster, with what tests of virtual actors need to call and inspect them.
#ifndef TROUPE_TESTS_SIM_HARNESS_ACTOR_CLUSTER_H_
#define TROUPE_TESTS_SIM_HARNESS_ACTOR_CLUSTER_H_

#include <google/protobuf/message.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/actor_reader.h"
#include "durable/actors/wire_messages.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

actor::v1::Call CallTo(const std::string& actor, const google::protobuf::Message& message);
actor::v1::CallId CallIdOf(uint64_t client, uint64_t sequence, uint64_t first_unacked);

// Empty until the result has arrived.
template <typename T>
using Pending = std::shared_ptr<std::optional<absl::StatusOr<T>>>;

// Unless a function says otherwise, it runs the simulation until it has a result.
class ActorCluster : public SimCluster {
 public:
  static constexpr Duration kTimeout = absl::Seconds(5);

  explicit ActorCluster(uint64_t seed) : SimCluster(seed) {}

  Instant Now() { return simulator().Now(); }
  void RunFor(Duration duration) { simulator().RunFor(duration); }
  // Returns at once.
  void After(Duration delay, std::function<void()> action);
  // The condition may run the simulation, too.
  bool Eventually(const std::function<bool()>& condition, Duration limit = absl::Seconds(30));

  // Starts n1, n2 and n3, and waits until one of them may fail.
  bool StartThree();
  // Ascending.
  std::vector<std::string> ReadyNodes();
  // Moves the wall clocks of all running nodes.
  void ShiftWallClocks(Duration shift);

  // These return at once. A tell's reply is empty.
  void BeginAsk(const std::string& via, actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done);
  void BeginTell(const std::string& via, actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done);

  durable::CallResult Route(durable::pb::OwnerCall call, Duration timeout = kTimeout);
  // For REPLAY and DISCARD.
  absl::Status ResolveDeadLetter(durable::pb::OwnerCall::Kind kind, const std::string& actor, uint64_t number);

  // The rest activates no actor.
  ShardId ShardOf(const std::string& actor);
  // The node that leads the actor's shard; empty if there is none.
  std::string OwnerOf(const std::string& actor);
  absl::StatusOr<durable::StoredHead> HeadOf(const std::string& actor);
  absl::StatusOr<std::vector<durable::pb::QueuedMessage>> DeadLettersOf(const std::string& actor);
  // The keys in all shards.
  absl::StatusOr<std::vector<std::string>> Keys(SystemKind kind);

  template <typename T>
  static Done<T> Into(Pending<T>& pending) {
    pending = std::make_shared<std::optional<absl::StatusOr<T>>>();
    return [pending](absl::StatusOr<T> result) { *pending = std::move(result); };
  }
  template <typename T>
  absl::StatusOr<T> Await(const Pending<T>& pending) {
    simulator().RunUntil([&] { return pending->has_value(); }, absl::Minutes(2));
    return pending->value_or(absl::InternalError("the callback was never called"));
  }
  template <typename T>
  absl::StatusOr<T> Await(Future<T> future) {
    Pending<T> pending;
    std::move(future).Then(Into(pending));
    return Await(pending);
  }

  // The first that is ready.
  TroupeNode& AnyNode() { return *node(ReadyNodes().at(0)); }
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_ACTOR_CLUSTER_H_
