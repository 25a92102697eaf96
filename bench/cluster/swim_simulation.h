// Simulates a SWIM cluster in virtual time: first idle, then with packet loss and crashes. Deterministic.
#ifndef TROUPE_BENCH_CLUSTER_SWIM_SIMULATION_H_
#define TROUPE_BENCH_CLUSTER_SWIM_SIMULATION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "bench/harness/report.h"

namespace troupe {

struct SwimScenario {
  size_t members = 0;
  // So many members run cluster/swim with a full table. The others are modelled (swim_model.h).
  size_t real_members = 0;
  // How long messages are lost. In the first half of that time, five members crash one after the other.
  absl::Duration lossy_time;
  uint64_t loss_per_mille = 50;
};

struct SwimOutcome {
  // What a real member sends while idle.
  double idle_messages_per_s = 0;
  double idle_bytes_per_s = 0;
  // The seconds from a crash until a member declares it, over all crashes and members.
  Spread detection_s;
  uint64_t undetected = 0;  // the pairs of crash and surviving member that are missing from `detection_s`
  uint64_t refutations = 0;
  uint64_t false_deaths = 0;  // the times that any one member declared a live one dead
};

// The outcome is meaningless if `stop` was set meanwhile.
SwimOutcome SimulateSwim(const SwimScenario& scenario, const std::atomic<bool>& stop);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SWIM_SIMULATION_H_
