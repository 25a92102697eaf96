// The identity of a node: the types that all rooms of cluster/ share.
#ifndef TROUPE_CLUSTER_NODE_IDENTITY_H_
#define TROUPE_CLUSTER_NODE_IDENTITY_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace troupe {

// One run of one node.
struct NodeRun {
  // The node's name is unique in the cluster and chosen by its operator.
  std::string name;
  // The id is made with the data directory: 16 random bytes in hexadecimal. A node whose disk was wiped is another
  // node.
  std::string id;
  // Counts the runs of the node on this data directory, from 1.
  uint64_t generation = 0;

  bool operator==(const NodeRun&) const = default;
};

// Orders two runs under one name; the greater one counts. That is the later run. Two data directories at the same
// generation are an error, and then the smaller id counts, so that every node decides alike.
inline std::strong_ordering CompareRuns(const NodeRun& a, const NodeRun& b) {
  if (auto order = a.generation <=> b.generation; order != 0) return order;
  return b.id.compare(a.id) <=> 0;
}

struct NodeIdentity : NodeRun {
  // The cluster's id is made when the cluster is founded: 16 random bytes in hexadecimal. Empty while the node is in no
  // cluster.
  std::string cluster_id;
  // host:port at which the node's peers reach it.
  std::string address;

  const NodeRun& run() const { return *this; }
};

// Keeps what the cluster told a node, so that the next run of the node knows it. Both calls may block on the disk.
class NodeMemory {
 public:
  virtual ~NodeMemory() = default;

  // The identity is on the disk when this has returned OK.
  virtual absl::Status SaveIdentity(const std::string& cluster_id, uint64_t generation) = 0;

  // Saves the addresses of the other nodes, so that a restart finds them. They are a hint: losing them costs only time.
  virtual absl::Status SavePeers(const std::vector<std::string>& addresses) = 0;

  // A node whose directory must not be copied or rolled back stores its lineage (membership/lineage.h). Then this gives
  // what was saved before the start, which is empty if there is nothing or it is damaged. It does not block.
  virtual std::optional<std::string> SavedLineage() const { return std::nullopt; }
  virtual absl::Status SaveLineage(const std::string& /*lineage*/) { return absl::OkStatus(); }
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_NODE_IDENTITY_H_
