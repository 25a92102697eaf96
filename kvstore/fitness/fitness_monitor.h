// Decides whether this node is fit to lead shards. The main header of kvstore/fitness.
//
// A node is unfit while its disk is nearly full, far slower than the others' or hangs on reads, and while it is cut off
// from another live node or to blame for a stuck lane. Its heartbeats say so (replica/host/beats.h), and its leaders
// hand over to replicas on fit nodes, if there are any.
//
// Read next: slow_disk.h, partition_detector.h, stuck_lanes.h.
#ifndef TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_
#define TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_

#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/functional/function_ref.h"
#include "actor/base/time.h"
#include "kvstore/fitness/partition_detector.h"
#include "kvstore/fitness/stuck_lanes.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/links/lane_meter.h"
#include "kvstore/storage/disk.h"

namespace troupe {

// Not thread-safe. The checks publish their results in the node's heartbeats.
class FitnessMonitor {
 public:
  // A read has then been running for 3 to 4 s.
  static constexpr int kLooksUntilReadHangs = 3;
  // Reads that return after a long time must not bring the leaders back between two of them.
  static constexpr int kLooksAfterHungRead = 10;

  // `beats` must outlive the monitor.
  FitnessMonitor(Beats& beats, Disk disk) : beats_(beats), disk_(std::move(disk)) {}

  // `self` is this node's number in the map.
  void SetMap(const ClusterMap& map, uint32_t self);
  // Call these three about once a second. The first returns whether a read hangs now.
  bool CheckReads();
  Beats::DiskNews CheckDisk(DiskRoom room, Instant now);
  // `counts_of` gives what this node has sent to a peer.
  void CheckLanes(absl::FunctionRef<std::optional<LaneMeter::Counts>(uint32_t peer)> counts_of, Instant now);
  // Returns the live nodes that this one is cut off from. Call at least as often as heartbeats are sent.
  std::set<uint32_t> CheckLinks(Instant now);
  // As of the last CheckLinks.
  const std::set<uint32_t>& peers_with_stuck_lanes() const { return stuck_links_.peers; }

 private:
  Beats& beats_;
  const Disk disk_;
  int looks_until_reads_count_as_sound_ = 0;
  PartitionDetector detector_;
  StuckLaneDetector lanes_;
  std::set<uint32_t> own_stuck_lanes_;
  StuckLinks stuck_links_;
  uint32_t self_ = 0;
  std::set<uint32_t> peers_;  // the nodes with which this one exchanges heartbeats
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_
