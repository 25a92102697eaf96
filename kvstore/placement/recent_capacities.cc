#include "kvstore/placement/recent_capacities.h"

#include <cstdlib>
#include <memory>
#include <utility>

namespace troupe {

void RecentCapacities::Smooth(SpaceByNode& reports, Instant now) {
  std::erase_if(peaks_, [&](const auto& node) { return !reports.contains(node.first); });
  for (auto& [node, report] : reports) {
    if (!report->spare_bytes.has_value()) continue;
    const int64_t capacity = *report->spare_bytes + static_cast<int64_t>(report->stored_bytes);
    std::deque<Sample>& peaks = peaks_[node];
    std::erase_if(peaks, [&](const Sample& peak) { return peak.capacity <= capacity || now - peak.time > kPeriod; });
    peaks.push_back({now, capacity});
    // A report that is replaced makes the controller plan again, which a small difference is not worth.
    const int64_t dip = peaks.front().capacity - capacity;
    if (dip <= std::abs(capacity) / 100) continue;
    auto smoothed = std::make_shared<NodeSpace>(*report);
    smoothed->stored_bytes += dip;
    report = std::move(smoothed);
  }
}

}  // namespace troupe
