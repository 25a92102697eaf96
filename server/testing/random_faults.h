// A seeded series of faults, each of which is healed before the next.
#ifndef TROUPE_SERVER_TESTING_RANDOM_FAULTS_H_
#define TROUPE_SERVER_TESTING_RANDOM_FAULTS_H_

#include <cstdint>

#include "actor/base/random.h"
#include "server/testing/app_simulation.h"

namespace troupe::sim {

class RandomFaults {
 public:
  explicit RandomFaults(AppSimulation& simulation)
      : simulation_(simulation), random_(simulation.simulator().StreamFor("random faults")) {}

  void Start();
  void Stop();

 private:
  void Inject();
  void Recover();
  void Schedule(Duration delay, void (RandomFaults::*step)());
  Duration UpTo(Duration longest);

  AppSimulation& simulation_;
  Random random_;
  uint64_t series_ = 0;  // scheduled steps of an earlier series are ignored
};

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_RANDOM_FAULTS_H_
