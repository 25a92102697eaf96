// Tests an application's virtual actors under crashes: whole nodes on one thread, in virtual time. The same seed gives
// the same run.
//
//   troupe::testing::TestCluster cluster(BankApp(), seed);
//   ASSERT_TRUE(cluster.Ask("account:ada", deposit).ok());
//   cluster.Kill(cluster.OwnerOf("account:ada"));
//   EXPECT_EQ(cluster.Ask("account:ada", GetBalance())->balance(), 100);
//
// Time passes only within the calls below. One that cannot return an error throws std::runtime_error instead, which
// fails the test.
//
// Read next: app_simulation.h, sim_machines.h, sim_network.h, sim_disk.h.
#ifndef TROUPE_SERVER_TESTING_TEST_CLUSTER_H_
#define TROUPE_SERVER_TESTING_TEST_CLUSTER_H_

#include <google/protobuf/message.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cluster/app/app.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe::sim {
class AppSimulation;
class SimCaller;
class RandomFaults;
}  // namespace troupe::sim

namespace troupe::testing {

struct TestCallOptions {
  std::string idempotency_key = {};
  // At most a minute.
  Duration timeout = absl::Seconds(30);
};

struct TestDeadLetter {
  uint64_t number = 0;
  actor::v1::Call call;
  std::string sender;
  std::string error;
};

class TestCluster {
 public:
  // Starts the nodes n1, n2 and so on with this application, and runs until the shards have all their replicas.
  explicit TestCluster(const App& app, uint64_t seed = 1, int nodes = 3);
  ~TestCluster();

  // Like a client's, these calls are retried through other nodes while that is safe.
  template <ProtoMessage M>
  Outcome<ResultOf<M>> Ask(const std::string& actor, const M& message, const TestCallOptions& options = {});
  absl::Status Tell(const std::string& actor, const google::protobuf::Message& message,
                    const TestCallOptions& options = {});

  // The wall clock, which begins in 1970.
  absl::Time Now() const;
  void RunFor(Duration duration);
  // Checks the condition every 10 ms; it may call Ask. Returns false if it has not held within `limit`.
  bool RunUntil(const std::function<bool()>& condition, Duration limit = absl::Minutes(1));
  // Runs until all inboxes and outboxes are empty, and no reminder is due.
  bool RunUntilIdle(Duration limit = absl::Minutes(1));

  // The callbacks of these two may call the functions of the next group, in which no time passes.
  void After(Duration delay, std::function<void()> callback);
  // Calls back as soon as any node has applied a commit of the actor. Replaces its earlier callback; null removes it.
  void OnCommit(const std::string& actor, std::function<void()> callback);

  const std::vector<std::string>& nodes() const;
  // The node that leads the actor's shard. During an election, it is the last one known to have led it.
  std::string OwnerOf(const std::string& actor);
  // Like a power failure: the node also loses a part of what it had not synced.
  void Kill(const std::string& node);
  // Kills the node if it is up, and starts it with the same disk.
  void Restart(const std::string& node);
  void RestartAll();
  // Restarts one node, or all, with another application or version.
  void Deploy(const std::string& node, const App& app);
  void Deploy(const App& app);
  // Cuts the node off from all others until Heal.
  void Isolate(const std::string& node);
  // Ends all partitions, and starts the nodes that are down.
  void Heal();
  // Keeps killing, isolating and pausing nodes at random, now and then all at once. StopFaults also heals.
  void StartFaults();
  void StopFaults();

  // The events that are kept, and the dead letters, oldest first.
  std::vector<actor::v1::Event> Events(const std::string& actor);
  std::vector<TestDeadLetter> DeadLetters(const std::string& actor);
  absl::Status ReplayDeadLetter(const std::string& actor, uint64_t number);
  // Like `troupe actor delete`.
  absl::Status DeleteActor(const std::string& actor);

 private:
  absl::StatusOr<actor::v1::Reply> AskUntyped(const std::string& actor, const google::protobuf::Message& message,
                                              const TestCallOptions& options);

  const std::unique_ptr<sim::AppSimulation> simulation_;
  const std::unique_ptr<sim::SimCaller> caller_;
  const std::unique_ptr<sim::RandomFaults> faults_;
};

template <ProtoMessage M>
Outcome<ResultOf<M>> TestCluster::Ask(const std::string& actor, const M& message, const TestCallOptions& options) {
  const absl::StatusOr<actor::v1::Reply> reply = AskUntyped(actor, message, options);
  if constexpr (std::is_void_v<ResultOf<M>>) {
    return reply.status();
  } else {
    if (!reply.ok()) return reply.status();
    ResultOf<M> result;
    if (reply->message() == result.GetTypeName() && result.ParseFromString(reply->protobuf())) return result;
    return absl::UnknownError(absl::StrCat("the reply is not a valid ", result.GetTypeName()));
  }
}

}  // namespace troupe::testing

#endif  // TROUPE_SERVER_TESTING_TEST_CLUSTER_H_
