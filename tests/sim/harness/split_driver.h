// Orders splits as an operator does, and runs the checks of split_checker.h until they have finished. Tests use it
// through SimCluster.
#ifndef TROUPE_TESTS_SIM_HARNESS_SPLIT_DRIVER_H_
#define TROUPE_TESTS_SIM_HARNESS_SPLIT_DRIVER_H_

#include <string>
#include <vector>

#include "server/testing/sim_machines.h"
#include "tests/sim/harness/split_checker.h"

namespace troupe::sim {

class SplitDriver {
 public:
  explicit SplitDriver(SimMachines& machines) : machines_(machines) {}

  // Repeats the order in the background, until the cluster map has it.
  void Request(int shards);
  int wanted() const { return wanted_; }
  // The newest that any node has known.
  ShardMap Newest();
  const std::string& violation() const { return checker_.finding(); }
  // What a running node has yet to do for the order; empty if all have finished.
  std::string Unfinished();

 private:
  void Poll();
  void Order();
  std::vector<std::string> ReadyNodes();

  SimMachines& machines_;
  ShardMap newest_ = ShardMap::Founding(machines_.shards);
  SplitChecker checker_{newest_};
  Random random_ = machines_.simulator().StreamFor("split orders");
  int wanted_ = machines_.shards;
  bool polling_ = false;
  Instant next_order_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_SPLIT_DRIVER_H_
