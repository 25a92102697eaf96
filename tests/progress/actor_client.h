// Makes the calls of an ActorProgram, for clients and for handlers. Each enters at any node, and is retried until it
// succeeds. In a calm period, only load may make an attempt fail.
#ifndef TROUPE_TESTS_PROGRESS_ACTOR_CLIENT_H_
#define TROUPE_TESTS_PROGRESS_ACTOR_CLIENT_H_

#include <functional>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "tests/progress/actor_program.h"
#include "tests/progress/findings.h"
#include "tests/progress/turn_history.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {

class ActorClient {
 public:
  static constexpr Duration kLongestRetryPause = absl::Seconds(1);

  struct Call {
    const PlannedMessage& message;
    std::function<void()> done = [] {};
    // For a nested ask.
    std::vector<std::string> callers = {};
    bool may_run_again = false;
    std::function<bool()> cancelled = [] { return false; };
  };

  ActorClient(ActorCluster& cluster, const ActorEnvironment& environment, TurnHistory& history, Findings& findings)
      : cluster_(cluster), env_(environment), history_(history), findings_(findings) {}

  void Begin(Call call);
  // One that is ready, and not stopping.
  std::string AnyNode();
  void set_stopping_node(const std::string& node) { stopping_node_ = node; }

  // Whether a node may have believed, at `time` or later, that a handler of this actor waits in an ask.
  bool HasWaitedSince(const std::string& actor, Instant time) const;
  void OnInvoked(const std::string& actor) { actors_[actor].invoked = cluster_.Now(); }

  bool idle() const { return open_.empty(); }
  std::string DescribeOpenCalls() const;

 private:
  struct OpenCall {
    Call call;
    Duration pause = absl::Milliseconds(50);
    absl::Status last_error = {};
  };
  struct Activity {
    int asks = 0;
    Instant waited_until;
    Instant invoked;
  };
  using Handle = std::list<OpenCall>::iterator;

  Duration Timeout() const { return absl::Seconds(20) + 50 * env_.Step(); }
  void Attempt(Handle open);
  void OnResult(Handle open, Instant began, const durable::CallResult& result);
  void CheckError(const Call& call, Instant began, const absl::Status& error);

  ActorCluster& cluster_;
  const ActorEnvironment& env_;
  TurnHistory& history_;
  Findings& findings_;
  Random random_ = cluster_.simulator().StreamFor("clients");
  std::string stopping_node_;
  std::list<OpenCall> open_;
  std::map<std::string, Activity> actors_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ACTOR_CLIENT_H_
