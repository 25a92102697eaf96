// Simulated nodes that run an application, and the passing of their time.
#ifndef TROUPE_SERVER_TESTING_APP_SIMULATION_H_
#define TROUPE_SERVER_TESTING_APP_SIMULATION_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/app.h"
#include "cluster/operators/done.h"
#include "server/testing/commit_watcher.h"
#include "server/testing/sim_machines.h"

namespace troupe::sim {

// Errors that no caller could handle are thrown as std::runtime_error.
class AppSimulation {
 public:
  // Starts the nodes.
  AppSimulation(const App& app, uint64_t seed, int nodes);

  const std::vector<std::string>& nodes() const { return nodes_; }
  const App& app(const std::string& node) const { return apps_.at(node); }
  // It takes effect at the node's next start.
  void SetApp(const std::string& node, const App& app);

  void Kill(const std::string& node);
  void Restart(const std::string& node);
  void Isolate(const std::string& node);
  void Freeze(const std::string& node, Duration duration) { machines_.Freeze(node, duration); }
  void Heal();
  std::string OwnerOf(const std::string& actor);
  CommitWatcher& commits() { return commits_; }

  Simulator& simulator() { return machines_.simulator(); }
  absl::Time WallTime() { return absl::FromUnixNanos(simulator().Now().nanos()); }
  void After(Duration delay, std::function<void()> callback);
  // Checks the condition after each step.
  bool StepUntil(const std::function<bool()>& condition, Instant deadline);
  bool PollUntil(const std::function<bool()>& condition, Duration limit);

  // Calls `send(node, timeout, done)` with the next node that serves clients, and runs until `done` is called.
  // kUnavailable: there was no such node until the deadline. The result is empty if the node was killed meanwhile.
  template <typename R, typename Send>
  std::optional<absl::StatusOr<R>> CallNode(Instant deadline, const Send& send);

  [[noreturn]] void Fail(const std::string& what);

 private:
  static constexpr Duration kAttemptTimeout = absl::Seconds(5);

  void Start(const std::string& node);
  void StartAppWhenReady(const std::string& node, uint64_t run);
  void CheckNode(const std::string& node);
  // There must be one. An isolated node is the last choice.
  std::string NextServingNode();

  const std::vector<std::string> nodes_;
  std::map<std::string, App> apps_;
  std::set<std::string> serving_;
  std::set<std::string> isolated_;
  std::map<std::string, std::string> last_owners_;
  size_t next_node_ = 0;
  SimMachines machines_;
  CommitWatcher commits_;
};

template <typename R, typename Send>
std::optional<absl::StatusOr<R>> AppSimulation::CallNode(Instant deadline, const Send& send) {
  if (!StepUntil([this] { return !serving_.empty(); }, deadline)) {
    return absl::UnavailableError("no node is up; call Restart or Heal");
  }
  const std::string node = NextServingNode();
  const uint64_t run = machines_.runs(node);
  const auto killed = [&] { return !machines_.up(node) || machines_.runs(node) != run; };
  const auto result = std::make_shared<std::optional<absl::StatusOr<R>>>();
  send(*machines_.node(node), std::min(kAttemptTimeout, deadline - simulator().Now()),
       Done<R>([result](absl::StatusOr<R> outcome) { *result = std::move(outcome); }));
  StepUntil([&] { return result->has_value() || killed(); }, deadline + kAttemptTimeout);
  // A node answers its calls as it is destroyed, which a real process would not.
  return killed() ? std::nullopt : std::move(*result);
}

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_APP_SIMULATION_H_
