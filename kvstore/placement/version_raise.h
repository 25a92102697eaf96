// How a node opens the data of a cluster whose version is below kOldestServingVersion.
//
// No code serves at such a version. So a node that has replicas, and no saved map of that version, takes these steps:
//
//   1. It gossips with its peers, and runs no replica. Until step 4, the first message from an earlier release ends
//      the node, so it exchanges Raft messages only with its own release. In this step it has changed nothing.
//   2. It raises its directory's format, so that no release opens a log whose newer entries it cannot apply.
//   3. It runs its replica of the map group, if it has one. That group's leader commits the new version (controller.h),
//      for which a quorum suffices. The map goes through the log, because its replicas may have got unequally far.
//   4. The new map arrives. The node runs its other replicas, and becomes ready.
//
// No shard has a leader before step 4, so nothing that a leader starts needs to check the version. A node that is
// killed begins again with step 1. Placement takes steps 1 and 2, and never passes on a map of a lower version.
#ifndef TROUPE_KVSTORE_PLACEMENT_VERSION_RAISE_H_
#define TROUPE_KVSTORE_PLACEMENT_VERSION_RAISE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "kvstore/keyspace/ids.h"

namespace troupe {

// The error with which a node ends that has met `peer`, of an earlier release, in such a cluster.
absl::Status EarlierReleaseError(const std::string& peer);

// Which of these steps a node has reached. Thread-safe.
class VersionRaise {
 public:
  explicit VersionRaise(bool needed) : step_(needed ? Step::kMeetingPeers : Step::kDone) {}

  // For each message from a node of an earlier release. After an error this node must end, and takes no further step.
  absl::Status OnEarlierRelease(const std::string& peer);
  // The name of the last such node, or empty.
  std::string last_earlier_peer() const;

  // Begins step 2. Returns false if the node has been refused, or has got a map meanwhile.
  bool BeginToRaiseFormat() { return Advance(Step::kMeetingPeers, Step::kRaisingFormat); }
  void OnFormatRaised() { Advance(Step::kRaisingFormat, Step::kRaisingMap); }
  // The node has a map that it can serve with, and its directory has that map's format.
  void OnMap();

  bool done() const;
  bool MayRun(ShardId shard) const;

 private:
  enum class Step : uint8_t { kMeetingPeers, kRaisingFormat, kRaisingMap, kDone, kRefused };

  bool Advance(Step from, Step to);

  mutable Mutex mutex_;
  Step step_ TROUPE_GUARDED_BY(mutex_);
  std::string last_earlier_peer_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_VERSION_RAISE_H_
