#include "server/testing/random_faults.h"

#include <string>
#include <vector>

namespace troupe::sim {

void RandomFaults::Start() {
  ++series_;
  // Soon, since a test's calls take only milliseconds.
  Schedule(UpTo(absl::Milliseconds(20)), &RandomFaults::Inject);
}

void RandomFaults::Stop() {
  ++series_;
  simulation_.Heal();
}

void RandomFaults::Inject() {
  const std::vector<std::string>& nodes = simulation_.nodes();
  const std::string& victim = nodes[random_.Below(nodes.size())];
  const Duration duration = UpTo(absl::Seconds(2));
  const uint64_t percent = random_.Below(100);
  if (percent < 50) {
    simulation_.Kill(victim);
  } else if (percent < 75) {
    simulation_.Isolate(victim);
  } else if (percent < 90) {
    simulation_.Freeze(victim, duration);
  } else {
    for (const std::string& node : nodes) simulation_.Kill(node);
  }
  Schedule(duration, &RandomFaults::Recover);
}

void RandomFaults::Recover() {
  simulation_.Heal();
  Schedule(UpTo(absl::Seconds(1.5)), &RandomFaults::Inject);
}

void RandomFaults::Schedule(Duration delay, void (RandomFaults::*step)()) {
  simulation_.After(delay, [this, step, series = series_] {
    if (series == series_) (this->*step)();
  });
}

Duration RandomFaults::UpTo(Duration longest) {
  return absl::Microseconds(random_.Below(static_cast<uint64_t>(absl::ToInt64Microseconds(longest))));
}

}  // namespace troupe::sim
