// Finds lanes that deliver nothing although heartbeats pass, as on a link that drops large packets. Pure.
//
// Each heartbeat says how many frames its sender has received from this node (replica/links/lane_meter.h). A frame that
// is sent after such a count was seen must raise it. A lane that is only busy or slow keeps raising its count.
#ifndef TROUPE_KVSTORE_FITNESS_STUCK_LANES_H_
#define TROUPE_KVSTORE_FITNESS_STUCK_LANES_H_

#include <array>
#include <cstdint>
#include <map>
#include <set>

#include "kvstore/replica/host/beats.h"

namespace troupe {

// Counts calls instead of time, so that a paused process does not take its lanes for stuck.
class StuckLaneDetector {
 public:
  static constexpr int kLooksUntilStuck = 4;
  // A stuck connection is replaced after a while, and the new one works until its first large frame.
  static constexpr int kLooksToLinger = 10;

  struct Traffic {
    FramesByLane sent = {};
    FramesByLane losses = {};
    FramesByLane arrived = {};  // as the peer says
  };

  // Call about once a second, with the peers that are heard. Returns the peers to which a lane is stuck.
  std::set<uint32_t> Look(const std::map<uint32_t, Traffic>& peers);

 private:
  struct Lane {
    // When the lane last delivered or lost frames.
    uint64_t sent = 0;
    uint64_t losses = 0;
    uint64_t arrived = 0;
    int stuck_looks = 0;
  };

  std::map<uint32_t, std::array<Lane, std::tuple_size_v<FramesByLane>>> lanes_;
  std::map<uint32_t, int> lingering_looks_;
};

struct StuckLinks {
  std::set<uint32_t> peers;  // a lane between this node and each of these is stuck, in either direction
  bool to_blame = false;     // whether this node should therefore not lead
};

// Decides which end of a stuck link should not lead: the one that has more stuck links, or both in a tie. If both ends
// always counted, one node's bad interface would leave no node fit to lead. `own` is what StuckLaneDetector has found.
StuckLinks JudgeStuckLinks(uint32_t self, const std::set<uint32_t>& own,
                           const std::map<uint32_t, Beats::Hearing>& hearings);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_FITNESS_STUCK_LANES_H_
