// Decides whether this node is fit to lead shards. The main header of kvstore/fitness.
//
// A node is unfit while its disk is nearly full or far slower than the others', or while it is cut off from another
// live node. Its heartbeats say so (replica/beats.h), and its leaders hand over to replicas on fit nodes, if there are
// any.
//
// Read next: slow_disk.h, partition_detector.h.
#ifndef TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_
#define TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_

#include <cstdint>
#include <set>

#include "actor/base/time.h"
#include "kvstore/fitness/partition_detector.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/storage/log_writer.h"

namespace troupe {

// Not thread-safe. The checks publish their results in the node's heartbeats.
class FitnessMonitor {
 public:
  // Both must outlive the monitor.
  FitnessMonitor(Beats& beats, LogWriter& writer) : beats_(beats), writer_(writer) {}

  // `self` is this node's number in the map.
  void SetMap(const ClusterMap& map, uint32_t self);
  // Call about once a second.
  Beats::DiskNews CheckDisk(DiskRoom room, Instant now);
  // Returns the live nodes that this one is cut off from. Call at least as often as heartbeats are sent.
  std::set<uint32_t> CheckLinks(Instant now);

 private:
  Beats& beats_;
  LogWriter& writer_;
  PartitionDetector detector_;
  uint32_t self_ = 0;
  std::set<uint32_t> peers_;  // all other nodes, with or without replicas
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_FITNESS_FITNESS_MONITOR_H_
