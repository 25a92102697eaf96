#include "kvstore/fitness/fitness_monitor.h"

#include <utility>
#include <vector>

#include "kvstore/fitness/slow_disk.h"

namespace troupe {

void FitnessMonitor::SetMap(const ClusterMap& map, uint32_t self) {
  self_ = self;
  peers_.clear();
  std::set<uint32_t> removed;
  for (const ClusterMap::Node& node : map.nodes) {
    if (node.state == ClusterMap::NodeState::kRemoved) {
      removed.insert(node.number);
    } else if (node.number != self) {
      peers_.insert(node.number);
    }
  }
  beats_.SetNodes(peers_, std::move(removed));
}

Beats::DiskNews FitnessMonitor::CheckDisk(DiskRoom room, Instant now) {
  std::vector<uint64_t> others;
  bool another_is_slow = false;
  for (const Beats::DiskNews& disk : beats_.OtherDisks(now)) {
    others.push_back(disk.round_micros);
    another_is_slow |= disk.slow;
  }
  const uint64_t micros = writer_.round_micros();
  const bool slow = IsSlowDisk(micros, others, beats_.own_disk().slow);
  beats_.SetDisk({.room = room, .slow = slow, .round_micros = micros});
  // An idle cluster syncs nothing, so a disk would stay slow for ever. All nodes probe, to compare equal loads.
  if ((slow || another_is_slow) && room == DiskRoom::kEnough) writer_.Probe();
  return beats_.own_disk();
}

std::set<uint32_t> FitnessMonitor::CheckLinks(Instant now) {
  std::set<uint32_t> unreachable = detector_.Update(self_, peers_, beats_.Hearings(now), now);
  beats_.SetUnreachable(unreachable);
  return unreachable;
}

}  // namespace troupe
