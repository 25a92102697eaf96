#include "kvstore/fitness/stuck_lanes.h"

#include <algorithm>

namespace troupe {

std::set<uint32_t> StuckLaneDetector::Look(const std::map<uint32_t, Traffic>& peers) {
  std::erase_if(lanes_, [&peers](const auto& each) { return !peers.contains(each.first); });
  for (const auto& [peer, traffic] : peers) {
    const auto [known, is_new] = lanes_.try_emplace(peer);
    for (size_t i = 0; i < known->second.size(); ++i) {
      Lane& lane = known->second[i];
      // Frames that were lost with their connection will never arrive, and their senders know it.
      if (is_new || traffic.arrived[i] != lane.arrived || traffic.losses[i] != lane.losses) {
        lane = {.sent = traffic.sent[i], .losses = traffic.losses[i], .arrived = traffic.arrived[i]};
      } else if (traffic.sent[i] > lane.sent) {
        lane.stuck_looks = std::min(lane.stuck_looks + 1, kLooksUntilStuck);
      }
      if (lane.stuck_looks == kLooksUntilStuck) lingering_looks_[peer] = kLooksToLinger;
    }
  }
  std::set<uint32_t> stuck;
  for (auto& [peer, looks] : lingering_looks_) {
    stuck.insert(peer);
    --looks;
  }
  std::erase_if(lingering_looks_, [](const auto& each) { return each.second == 0; });
  return stuck;
}

StuckLinks JudgeStuckLinks(uint32_t self, const std::set<uint32_t>& own,
                           const std::map<uint32_t, Beats::Hearing>& hearings) {
  std::map<uint32_t, std::set<uint32_t>> links;
  const auto add = [&links](uint32_t one, uint32_t other) {
    links[one].insert(other);
    links[other].insert(one);
  };
  for (const uint32_t peer : own) add(self, peer);
  for (const auto& [node, hearing] : hearings) {
    for (const uint32_t peer : hearing.stuck) add(node, peer);
  }
  StuckLinks judged{.peers = links[self]};
  judged.to_blame =
      std::ranges::any_of(judged.peers, [&](uint32_t peer) { return links.at(peer).size() <= judged.peers.size(); });
  return judged;
}

}  // namespace troupe
