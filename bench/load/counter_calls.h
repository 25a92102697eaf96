// Calls a set of `counter` actors over streams, and chooses the node for each call.
//
// A call whose node goes away is retried on another one under the same CallId, so it is applied at most once. Each call
// ends at most a second after its timeout. Not thread-safe.
#ifndef TROUPE_BENCH_LOAD_COUNTER_CALLS_H_
#define TROUPE_BENCH_LOAD_COUNTER_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "actor/base/random.h"
#include "bench/harness/load_result.h"
#include "bench/load/actor_streams.h"
#include "bench/load/load_plan.h"
#include "clients/cpp/client_options.h"
#include "kvstore/keyspace/request_id.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe::bench {

struct LoadNode {
  std::string name;
  std::string address;
};

struct CounterTargets {
  std::vector<LoadNode> nodes;
  uint32_t actors = 0;
  LoadMode mode = LoadMode::kMixed;
  ClientOptions client = {};
};

// An Add adds 1.
enum class CounterOp : uint8_t { kAskAdd, kTellAdd, kGet, kReset };

struct CounterRequest {
  uint32_t actor = 0;
  CounterOp op = CounterOp::kGet;
  SteadyTime scheduled;
};

struct CounterResult {
  CounterRequest request;
  int64_t value = 0;
  bool forwarded = false;
  // Its delivery covers all attempts.
  std::optional<actor::v1::ServerFrame::Failure> failure = std::nullopt;
};

class CounterCalls {
 public:
  explicit CounterCalls(const CounterTargets& targets);

  // The actors' names begin with this. It is random, so that no existing counter is touched.
  const std::string& prefix() const { return prefix_; }
  std::string NameOf(uint32_t actor) const;
  // The owner that the actor's last result named.
  bool IsOwnedBy(uint32_t actor, size_t node) const { return owners_[actor] == node; }

  void Begin(const CounterRequest& request, absl::Duration timeout);
  int in_flight() const { return static_cast<int>(calls_.size()); }
  // Returns the calls that have ended. It may return none before `timeout` has passed.
  std::vector<CounterResult> Poll(absl::Duration timeout);

 private:
  static constexpr uint16_t kNoNode = UINT16_MAX;

  struct Pending {
    CounterRequest request;
    RequestId id;
    SteadyTime deadline;
    uint16_t node = kNoNode;  // none while all nodes are down
    bool maybe_delivered = false;
    std::optional<actor::v1::ServerFrame::Failure> last_failure = std::nullopt;
  };

  uint16_t ChooseNode(uint32_t actor, SteadyTime now);
  void Send(uint64_t frame_id, Pending& call, SteadyTime now);
  void Receive(const actor::v1::ServerFrame& frame);
  void StreamEnded(size_t node, const absl::Status& status);
  void RetryOrFail(uint64_t frame_id, const actor::v1::ServerFrame::Failure& failure);
  void CheckDeadlines(SteadyTime now);
  void End(uint64_t frame_id, CounterResult result);
  void Fail(uint64_t frame_id, actor::v1::ServerFrame::Failure failure);

  const std::vector<LoadNode> nodes_;
  const LoadMode mode_;
  Random random_;
  const std::string prefix_;
  RequestIds ids_;
  std::vector<uint16_t> owners_;         // by actor
  std::vector<SteadyTime> avoid_until_;  // by node
  std::unordered_map<uint64_t, Pending> calls_;
  std::vector<CounterResult> ended_;
  uint64_t next_frame_id_ = 1;
  SteadyTime next_check_;
  ActorStreams streams_;
};

}  // namespace troupe::bench

#endif  // TROUPE_BENCH_LOAD_COUNTER_CALLS_H_
