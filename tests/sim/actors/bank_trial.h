// One run of a bank on whole nodes: clients, faults, recovery and the checks of bank_checker.h.
#ifndef TROUPE_TESTS_SIM_ACTORS_BANK_TRIAL_H_
#define TROUPE_TESTS_SIM_ACTORS_BANK_TRIAL_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/app/app.h"
#include "tests/sim/actors/bank_checker.h"
#include "tests/sim/harness/actor_cluster.h"

namespace troupe::sim {

// What the runs exercised.
struct BankCoverage {
  size_t acknowledged = 0;
  size_t rejected = 0;
  size_t undelivered = 0;
  size_t unknown = 0;
  size_t repeated_replies = 0;
  size_t reminders = 0;
  size_t replayed = 0;
  size_t decommissioned = 0;
  size_t splits = 0;
};

// The seed also chooses the hosts, the memory budget, the disks and whether replicas move and shards split.
class BankTrial {
 public:
  explicit BankTrial(uint64_t seed);

  // Gives the findings of CheckBank, or one that begins with "liveness" if the queues do not drain after the faults.
  std::string Run();
  void AddTo(BankCoverage& coverage);
  uint64_t trace_hash() { return cluster_.simulator().trace_hash(); }

 private:
  void Disturb(const PlanLine& line);
  absl::Time TrueTime();
  void StartUnlessRemoved(const std::string& node);
  // These give what is still wrong.
  std::string Drain();
  std::string FindUnfinishedWork(std::vector<uint64_t>& versions);
  void ReplayDeadLetters(const std::string& account);

  const uint64_t seed_;
  const std::vector<std::string> accounts_;
  bool credits_fail_ = false;
  const App app_;
  BankHistory history_;
  bool disks_stall_ = false;
  int splits_under_load_ = 0;
  ActorCluster cluster_;
  Random random_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_ACTORS_BANK_TRIAL_H_
