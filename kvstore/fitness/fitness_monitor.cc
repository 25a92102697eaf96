#include "kvstore/fitness/fitness_monitor.h"

#include <algorithm>
#include <map>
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

bool FitnessMonitor::CheckReads() {
  const bool hangs = disk_.reads->Look() >= kLooksUntilReadHangs;
  looks_until_reads_count_as_sound_ = hangs ? kLooksAfterHungRead : std::max(looks_until_reads_count_as_sound_ - 1, 0);
  beats_.SetReadsHang(looks_until_reads_count_as_sound_ > 0);
  return hangs;
}

Beats::DiskNews FitnessMonitor::CheckDisk(DiskRoom room, Instant now) {
  std::vector<uint64_t> others;
  bool another_is_slow = false;
  for (const Beats::DiskNews& disk : beats_.OtherDisks(now)) {
    others.push_back(disk.round_micros);
    another_is_slow |= disk.slow;
  }
  const uint64_t micros = disk_.writer.round_micros();
  const bool slow = IsSlowDisk(micros, others, beats_.own_disk().slow);
  beats_.SetDisk({.room = room, .slow = slow, .round_micros = micros});
  // An idle cluster syncs nothing, so a disk would stay slow for ever. All nodes probe, to compare equal loads.
  if ((slow || another_is_slow) && room == DiskRoom::kEnough) disk_.writer.Probe();
  return beats_.own_disk();
}

void FitnessMonitor::CheckLanes(absl::FunctionRef<std::optional<LaneMeter::Counts>(uint32_t)> counts_of, Instant now) {
  std::map<uint32_t, StuckLaneDetector::Traffic> traffic;
  for (const uint32_t peer : peers_) {
    // In this order, a frame that is missing from `sent` cannot be among those that have arrived.
    const std::optional<FramesByLane> arrived = beats_.FramesReceivedBy(peer, now);
    const std::optional<LaneMeter::Counts> own = arrived.has_value() ? counts_of(peer) : std::nullopt;
    if (own.has_value()) traffic[peer] = {.sent = own->sent, .losses = own->losses, .arrived = *arrived};
  }
  own_stuck_lanes_ = lanes_.Look(traffic);
  beats_.SetStuckLanes(own_stuck_lanes_);
}

std::set<uint32_t> FitnessMonitor::CheckLinks(Instant now) {
  const std::map<uint32_t, Beats::Hearing> hearings = beats_.Hearings(now);
  std::set<uint32_t> unreachable = detector_.Update(self_, peers_, hearings, now);
  stuck_links_ = JudgeStuckLinks(self_, own_stuck_lanes_, hearings);
  beats_.SetUnreachable(unreachable, stuck_links_.to_blame);
  return unreachable;
}

}  // namespace troupe
