// Finds partial partitions: this node and a peer do not both hear each other, although a third node hears both.
//
// Raft keeps a leader that has a quorum, so without help the peer could never reach the shards that are led here. A
// peer that nobody hears is down, which elections deal with.
#ifndef TROUPE_KVSTORE_FITNESS_PARTITION_DETECTOR_H_
#define TROUPE_KVSTORE_FITNESS_PARTITION_DETECTOR_H_

#include <cstdint>
#include <map>
#include <set>

#include "actor/base/time.h"
#include "kvstore/replica/host/beats.h"

namespace troupe {

// A pure state machine.
class PartitionDetector {
 public:
  // After a peer's death, a third node's last word that it hears the peer is outdated within this time.
  static constexpr Duration kAfterBreak = absl::Milliseconds(800);
  // For a link that was not working just before: a node that starts connects to the others one by one.
  static constexpr Duration kAfterStart = absl::Seconds(4);
  // A partition counts for this long after its last sign, so that a lossy link does not move leaders back and forth.
  static constexpr Duration kLinger = absl::Seconds(2);

  // Returns the `peers` that `self` is cut off from. `hearings` has an entry for each node that `self` hears.
  std::set<uint32_t> Update(uint32_t self, const std::set<uint32_t>& peers,
                            const std::map<uint32_t, Beats::Hearing>& hearings, Instant now);

 private:
  struct Link {
    bool worked = false;  // whether both ends heard each other until `broken_since`
    Instant broken_since = Instant::Never();
    Instant partitioned_until;
  };

  std::map<uint32_t, Link> links_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_FITNESS_PARTITION_DETECTOR_H_
