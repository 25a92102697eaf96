#include "cluster/health/capacity.h"

#include <algorithm>
#include <utility>

#include "actor/base/mutex.h"

namespace troupe {
namespace {

struct CapacityPeaks {
  Mutex mutex;
  std::map<const Capacity*, CapacityUse> by_capacity TROUPE_GUARDED_BY(mutex);
};

CapacityPeaks& PeaksOfProcess() {
  static auto* const peaks = new CapacityPeaks;
  return *peaks;
}

}  // namespace

void Capacity::Record(uint64_t used, uint64_t limit, std::string_view name) const {
  const uint64_t percent = used >= limit ? 100 : 100 * used / limit;
  CapacityPeaks& peaks = PeaksOfProcess();
  MutexLock lock(peaks.mutex);
  CapacityUse& peak = peaks.by_capacity[this];
  if (percent > peak.percent) peak = {this, percent, std::string(name)};
}

std::vector<CapacityUse> CapacityReader::EndPeriod() {
  std::vector<CapacityUse> uses;
  CapacityPeaks& peaks = PeaksOfProcess();
  MutexLock lock(peaks.mutex);
  for (auto& [capacity, peak] : peaks.by_capacity) {
    auto& earlier = earlier_percents_[capacity];
    uses.push_back({capacity, std::min({peak.percent, earlier[0], earlier[1]}), peak.name});
    earlier = {std::exchange(peak.percent, 0), earlier[0]};
  }
  return uses;
}

}  // namespace troupe
