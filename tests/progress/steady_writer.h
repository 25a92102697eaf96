// Writes to a simulated cluster at a fixed rate, however long the responses take.
#ifndef TROUPE_TESTS_PROGRESS_STEADY_WRITER_H_
#define TROUPE_TESTS_PROGRESS_STEADY_WRITER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

class SteadyWriter {
 public:
  struct Load {
    std::string node;               // must stay up
    std::vector<std::string> keys;  // written in turn
    size_t value_bytes = 1;
    Duration interval;
    size_t max_in_flight = SIZE_MAX;  // further writes are skipped
  };

  SteadyWriter(SimCluster& cluster, Load load) : state_(std::make_shared<State>(State{cluster, std::move(load)})) {
    Write(state_);
  }
  SteadyWriter(const SteadyWriter&) = delete;
  SteadyWriter& operator=(const SteadyWriter&) = delete;
  ~SteadyWriter() { state_->stopped = true; }

  size_t written_bytes() const { return state_->answered * state_->load.value_bytes; }

  // Stops, and waits for the responses. Returns the time of the slowest write, which is infinite if one has failed.
  Duration Finish() {
    state_->stopped = true;
    const auto answered = [this] { return state_->answered == state_->sent; };
    return state_->cluster.simulator().RunUntil(answered, kTimeout) ? state_->slowest : absl::InfiniteDuration();
  }

 private:
  static constexpr Duration kTimeout = absl::Seconds(30);
  // Events and responses may outlive the writer.
  struct State {
    SimCluster& cluster;
    Load load;
    size_t sent = 0;
    size_t answered = 0;
    Duration slowest = absl::ZeroDuration();
    bool stopped = false;
  };

  static void Write(const std::shared_ptr<State>& state) {
    if (state->stopped) return;
    const Load& load = state->load;
    Simulator& simulator = state->cluster.simulator();
    simulator.At(simulator.Now() + load.interval, /*node=*/0, Simulator::Kind::kEvent, [state] { Write(state); });
    if (state->sent - state->answered >= load.max_in_flight) return;
    kv::v1::SetRequest request;
    request.set_key(load.keys[state->sent++ % load.keys.size()]);
    request.set_value(std::string(load.value_bytes, 'w'));
    const auto done = [state, &simulator, began = simulator.Now()](const absl::StatusOr<kv::v1::SetResponse>& set) {
      ++state->answered;
      state->slowest = std::max(state->slowest, set.ok() ? simulator.Now() - began : absl::InfiniteDuration());
    };
    state->cluster.node(load.node)->kv().Set(request, kTimeout, done);
  }

  const std::shared_ptr<State> state_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_STEADY_WRITER_H_
