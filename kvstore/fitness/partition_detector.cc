#include "kvstore/fitness/partition_detector.h"

#include <algorithm>
#include <vector>

namespace troupe {
namespace {

bool Lists(const std::vector<uint32_t>& nodes, uint32_t node) { return std::ranges::find(nodes, node) != nodes.end(); }

bool AnyHearsBoth(const std::map<uint32_t, Beats::Hearing>& hearings, uint32_t one, uint32_t other) {
  return std::ranges::any_of(
      hearings, [&](const auto& entry) { return Lists(entry.second.heard, one) && Lists(entry.second.heard, other); });
}

}  // namespace

std::set<uint32_t> PartitionDetector::Update(uint32_t self, const std::set<uint32_t>& peers,
                                             const std::map<uint32_t, Beats::Hearing>& hearings, Instant now) {
  std::erase_if(links_, [&](const auto& entry) { return !peers.contains(entry.first); });
  std::set<uint32_t> unreachable;
  for (const uint32_t peer : peers) {
    Link& link = links_[peer];
    const auto hearing = hearings.find(peer);
    const bool heard = hearing != hearings.end();
    const bool broken = !heard || Lists(hearing->second.unheard, self);
    // A peer that hears nobody is not helped by moving leaders, and would make all other nodes unfit.
    const bool deaf = heard && hearing->second.heard.empty();
    if (broken && !deaf && AnyHearsBoth(hearings, self, peer)) {
      link.broken_since = std::min(link.broken_since, now);
      const bool lasted = now - link.broken_since >= (link.worked ? kAfterBreak : kAfterStart);
      if (lasted || now < link.partitioned_until) link.partitioned_until = now + kLinger;
    } else {
      link.worked = heard && Lists(hearing->second.heard, self);
      link.broken_since = Instant::Never();
    }
    if (now < link.partitioned_until) unreachable.insert(peer);
  }
  return unreachable;
}

}  // namespace troupe
