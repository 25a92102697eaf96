// What the callers of a progress trial do, and what that may cost.
#ifndef TROUPE_TESTS_PROGRESS_WORKLOADS_H_
#define TROUPE_TESTS_PROGRESS_WORKLOADS_H_

#include <span>
#include <string_view>

#include "tests/progress/caller.h"

namespace troupe::sim {

struct Activity {
  Task<absl::Status> (*run)(Caller&) = nullptr;
  int steps = 0;    // requests to shards, one after the other (Environment::Step)
  int entries = 0;  // in the logs, apart from the following
  int entries_per_shard = 0;
};

struct Workload {
  std::string_view name;
  Activity each;             // all callers repeat this
  bool takes_turns = false;  // whether they may have to wait for each other
  Activity rival = {};       // one more caller does this now and then, over all shards
};

std::span<const Workload> Workloads();

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_WORKLOADS_H_
