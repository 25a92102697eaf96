// A worker for the workflow "order" and its group of steps "shop", which runs in virtual time. It does what an SDK
// does, for a function that is drawn at random from the run's input.
#ifndef TROUPE_TESTS_SIM_ACTORS_RUN_WORKER_H_
#define TROUPE_TESTS_SIM_ACTORS_RUN_WORKER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/streams/client_stream.h"
#include "tests/sim/harness/actor_cluster.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::sim {

// The steps. "flaky" fails its first attempt, "declined" fails for good until its run is repaired, "broken" fails until
// then, "slow" takes 300 ms, "stuck" a minute, "throttled" is put off by a rate limit, "big" has a result of 3 kB, and
// "undo" compensates.
inline constexpr char kShop[] = R"(types { name: "shop" durable: true retry { max_attempts: 1000 max_backoff_ms: 1000 }
  turn_timeout_ms: 120000 methods { name: "ok" } methods { name: "flaky" } methods { name: "declined" }
  methods { name: "broken" } methods { name: "slow" } methods { name: "stuck" } methods { name: "throttled" }
  methods { name: "big" } methods { name: "undo" } })";
inline constexpr char kOrder[] = R"(types { name: "order" durable: true workflow_keep_ms: 3600000 })";

// A run's input is a JSON string of words, which the function carries out in order:
//
//   N*STEP    calls that step N times at once, and waits for all     wait      waits up to 700 ms for the signal "go"
//   N+STEP    calls it N times, one after the other                  race      waits for "go" or 200 ms, twice
//   child:W   runs a child, whose words W are separated by commas    sleep     sleeps for 300 ms
//   restart   restarts with the remaining words                      =N        nothing: it has read the signal N before
//
// After an error or a cancellation, the function calls "undo" if it has the word "undo", and goes on if it has
// "ignore". "@N" is the number of restarts. An input that is no string cannot be decoded.
std::string RandomFunction(Random& random, bool may_have_children = true);

// What all workers of a test share.
struct RunWorld {
  struct Attempt {
    std::string run;
    uint64_t epoch = 0;
    uint32_t entry = 0;
    std::string actor;
    std::string id;
    bool throttled = false;
  };
  std::vector<Attempt> attempts;
  std::function<void(const Attempt&)> on_attempt = [](const Attempt&) {};
  std::set<std::string> repaired;  // runs
  bool function_fails = false;
  int replays = 0;
  size_t received_bytes = 0;
  // What a worker has found wrong with a history.
  std::vector<std::string> faults;
};

class RunWorker final : public ClientSink, public std::enable_shared_from_this<RunWorker> {
 public:
  RunWorker(ActorCluster& cluster, RunWorld& world) : cluster_(cluster), world_(world) {}

  // `types` are in text format.
  void Connect(const std::string& node, const std::string& types, uint32_t concurrency = 256);
  void Kill() { session_.reset(); }
  bool alive() const { return session_ != nullptr && ended_.ok(); }
  bool opened() const { return opened_; }
  const absl::Status& ended() const { return ended_; }
  size_t instances() const { return histories_.size(); }

  void Send(std::string_view bytes) override;
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { cluster_.After(absl::ZeroDuration(), std::move(then)); }
  void Finish(const absl::Status& status) override { ended_.Update(status); }

  bool decodes_arguments = true;

 private:
  actor::v1::InvocationResult::Turn Replay(const actor::v1::Invocation& invocation);
  actor::v1::InvocationResult::Turn RunStep(const actor::v1::Invocation& invocation);

  ActorCluster& cluster_;
  RunWorld& world_;
  std::unique_ptr<ClientSession<actor::v1::HostRequest>> session_;
  std::map<uint64_t, actor::v1::RunHistory> histories_;  // by instance
  bool opened_ = false;
  absl::Status ended_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_RUN_WORKER_H_
