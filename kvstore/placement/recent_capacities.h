// Keeps the planner from moving replicas off a disk that is full only for a moment.
//
// A burst of writes fills a disk with logs, which are truncated soon afterwards. Meanwhile the node seems able to hold
// much less. Moves would add copying just when space is shortest, and would be undone when the next node has its burst.
#ifndef TROUPE_KVSTORE_PLACEMENT_RECENT_CAPACITIES_H_
#define TROUPE_KVSTORE_PLACEMENT_RECENT_CAPACITIES_H_

#include <cstdint>
#include <deque>
#include <map>

#include "actor/base/time.h"
#include "kvstore/storage/node_space.h"

namespace troupe {

class RecentCapacities {
 public:
  static constexpr Duration kPeriod = absl::Seconds(30);

  // Changes each report so that its node's capacity, which is its spare and its stored bytes together, is the largest
  // of the last kPeriod. The spare bytes stay as they are, since they decide whether a replica fits now.
  void Smooth(SpaceByNode& reports, Instant now);

 private:
  struct Sample {
    Instant time;
    int64_t capacity = 0;
  };

  // By node number, the samples that no later one has reached. So the first is the largest.
  std::map<uint32_t, std::deque<Sample>> peaks_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_RECENT_CAPACITIES_H_
