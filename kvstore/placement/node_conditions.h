// Turns what gossip and heartbeats say about the nodes into what the planner needs to know. A pure function.
#ifndef TROUPE_KVSTORE_PLACEMENT_NODE_CONDITIONS_H_
#define TROUPE_KVSTORE_PLACEMENT_NODE_CONDITIONS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "cluster/swim/message.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/storage/node_space.h"

namespace troupe {

inline constexpr Duration kDefaultReplaceAfter = absl::Minutes(5);

enum class Liveness : uint8_t {
  kUp,
  kDown,     // it may be restarting
  kStalled,  // down for so long that a move to it is redirected
  kFailed,   // down for so long that its replicas are replaced, or another data directory has taken its name
};

struct NodeConditions {
  std::map<uint32_t, Liveness> liveness;  // by node number; a node that is missing here is kDown
  std::set<uint32_t> full_disks;
  std::set<uint32_t> unfit;  // the nodes that decline to lead for now, for a slow or full disk or a broken link
  // The reports of the nodes that are up, and what they say of each shard.
  SpaceByNode space = {};
  std::map<ShardId, StateSize> shard_sizes = {};
  std::set<uint32_t> split_lacks_space = {};  // the nodes whose replica has failed to get space for the current split
  // So many nodes are down that the cause is probably a shared one, which passes. None of them counts as failed.
  bool mass_failure = false;

  Liveness Of(uint32_t node) const {
    const auto found = liveness.find(node);
    return found == liveness.end() ? Liveness::kDown : found->second;
  }
  bool IsUp(uint32_t node) const { return Of(node) == Liveness::kUp; }
  // Zeros if no node has reported it.
  StateSize SizeOf(ShardId shard) const {
    const auto found = shard_sizes.find(shard);
    return found == shard_sizes.end() ? StateSize() : found->second;
  }
  // Whether a quorum is up, of the confirmed members or of the target.
  bool HasQuorum(const ClusterMap::Group& group) const;
  bool operator==(const NodeConditions&) const = default;
};

// A node that lacks the disk space for some work on a shard.
struct SpaceShortage {
  ShardId shard = 0;
  uint32_t node = 0;
  // Both are 0 if all that is known is that the disk is too full.
  uint64_t needed_bytes = 0;
  uint64_t missing_bytes = 0;

  bool operator==(const SpaceShortage&) const = default;
};

struct NodeObservations {
  std::vector<swim::Member> members;
  std::set<uint32_t> heard;  // the nodes whose heartbeats arrive
  std::set<uint32_t> full_disks;
  std::set<uint32_t> unfit;
  SpaceByNode space = {};
  std::set<uint32_t> split_lacks_space = {};
  Instant now;
  Instant watching_since;  // no node counts as down from before this time
  Duration replace_after = kDefaultReplaceAfter;
  // By node ID, for the nodes that have sent their profile since they started. Only the controller knows this.
  std::optional<std::map<std::string, uint32_t>> supported_versions = std::nullopt;
};

NodeConditions ConditionsOf(const ClusterMap& map, const NodeObservations& observed);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_PLACEMENT_NODE_CONDITIONS_H_
